package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// messages collects problems or notes.
type messages []diagnosis.Message

func (all *messages) add(kind diagnosis.Kind, format string, args ...any) {
	*all = append(*all, kind.Message(fmt.Sprintf(format, args...)))
}

// ProblemsOf returns m's own problems. It leaves out what gateways have reported to m.
func ProblemsOf(m *adminv1.Member) []diagnosis.Message {
	return slices.DeleteFunc(messagesOf(m.GetProblemDetails()), isAboutGateway)
}

func notesOf(m *adminv1.Member) []diagnosis.Message {
	return messagesOf(m.GetNoteDetails())
}

func isAboutGateway(m diagnosis.Message) bool { return m.Gateway != "" }

func messagesOf(details []*adminv1.StatusMessage) (all []diagnosis.Message) {
	for _, d := range details {
		all = append(all, diagnosis.Message{Code: d.GetCode(), Text: d.GetText(), Gateway: d.GetGateway()})
	}
	return all
}

// reports returns a message "a, b: text" for each different text that list returns for members,
// with the names of those that have it.
func reports(members []*adminv1.Member, list func(*adminv1.Member) []diagnosis.Message) (all messages) {
	reporters := map[string][]string{} // by text
	for _, m := range members {
		for _, message := range list(m) {
			if reporters[message.Text] == nil {
				all = append(all, message)
			}
			reporters[message.Text] = append(reporters[message.Text], m.GetName())
		}
	}
	for i, message := range all {
		all[i].Text = strings.Join(reporters[message.Text], ", ") + ": " + message.Text
	}
	return all
}

// gatewayProblems returns the problems that gateways have reported to members, sorted by gateway. A
// problem is listed once, even if the gateway has reported it to several members.
func gatewayProblems(members []*adminv1.Member) (all messages) {
	for _, m := range members {
		for _, message := range messagesOf(m.GetProblemDetails()) {
			if isAboutGateway(message) {
				all = append(all, message)
			}
		}
	}
	compare := func(a, b diagnosis.Message) int {
		return cmp.Or(cmp.Compare(a.Gateway, b.Gateway), cmp.Compare(a.Code, b.Code))
	}
	slices.SortStableFunc(all, compare)
	return slices.CompactFunc(all, func(a, b diagnosis.Message) bool { return compare(a, b) == 0 })
}
