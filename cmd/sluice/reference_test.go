package main

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

var updateReference = flag.Bool("update-reference", false, "rewrite "+referencePage)

const referencePage = "../../docs/reference/commands.md"

// The page is cobra's help for every command, with a Markdown template in place of the usual one.
// A test writes it because no other program can import package main, and so that the binary
// doesn't contain the generator.
func TestCommandReference(t *testing.T) {
	layout, err := os.ReadFile("testdata/commands.md.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	cobra.AddTemplateFuncs(template.FuncMap{
		"subcommands": subcommands, "flagRows": flagRows, "markdown": helpMarkdown, "unindent": unindent,
		"afterFirstParagraph": func(text string) string { return strings.SplitN(text, "\n\n", 2)[1] },
		"anchor":              func(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") },
	})
	var page strings.Builder
	root := newRoot()
	root.SetHelpTemplate(string(layout))
	root.SetOut(&page)
	root.SetErr(failOnWrite{t}) // where cobra reports an error in the template
	for _, cmd := range append([]*cobra.Command{root}, subcommands(root)...) {
		if err := cmd.Help(); err != nil {
			t.Fatal(err)
		}
	}
	if *updateReference && !t.Failed() {
		if err := os.WriteFile(referencePage, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if saved, err := os.ReadFile(referencePage); err != nil || string(saved) != page.String() {
		t.Errorf("%s is missing or differs from the commands' help: run make reference", referencePage)
	}
}

type failOnWrite struct{ t *testing.T }

func (w failOnWrite) Write(text []byte) (int, error) {
	w.t.Errorf("%s", text)
	return len(text), nil
}

// subcommands returns all commands below cmd, in alphabetical order.
func subcommands(cmd *cobra.Command) (all []*cobra.Command) {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			all = append(append(all, sub), subcommands(sub)...)
		}
	}
	return all
}

// A flagRow has the cells of one flag in a command's table.
type flagRow struct{ Flag, Variable, Default, Description string }

// describedDefault matches the end of a flag's help if that says what the default is.
var describedDefault = regexp.MustCompile(` \(default ([^()]+)\)$`)

func flagRows(cmd *cobra.Command) (rows []flagRow) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		row := flagRow{Flag: strings.TrimSpace("--" + f.Name + " " + value), Variable: cli.Variable(f)}
		if strings.Contains(usage, "ignores "+row.Variable) {
			row.Variable = ""
		}
		if f.Shorthand != "" {
			row.Flag = "-" + f.Shorthand + ", " + row.Flag
		}
		if m := describedDefault.FindStringSubmatch(usage); m != nil {
			row.Default, usage = inlineMarkdown(m[1]), strings.TrimSuffix(usage, m[0])
		} else if !slices.Contains([]string{"", "[]", "0"}, f.DefValue) {
			row.Default = "`" + f.DefValue + "`"
		}
		row.Description = strings.ReplaceAll(inlineMarkdown(usage), "|", `\|`)
		rows = append(rows, row)
	})
	return rows
}

// helpToken matches what inlineMarkdown changes.
var helpToken = regexp.MustCompile(strings.Join([]string{
	`docs/[\w/-]+\.md`, // becomes a link
	`sluice\s(usage (?:set|get|accept)|[a-z]+)( --[a-z-]+)?`, `--[a-z][a-z-]*(\*|=\w+)?`, `-o json`, // commands and flags
	`\$?\b[A-Za-z]+_\w+`, `https://\S*\w`, // variables, settings and URLs
	"[<*$\\\\[`]", // characters that have a meaning in Markdown
}, "|"))

func inlineMarkdown(text string) string {
	return helpToken.ReplaceAllStringFunc(text, func(token string) string {
		if page, ok := strings.CutPrefix(token, "docs/"); ok {
			return "[" + token + "](../" + page + ")"
		}
		if len(token) == 1 {
			return `\` + token
		}
		return "`" + token + "`"
	})
}

// helpBlock matches consecutive lines that are all indented, or all not indented.
var helpBlock = regexp.MustCompile(`(?m)(^  .*\n?)+|(^\S.*\n?)+`)

// helpMarkdown converts a command's description. Indented lines are a list if they begin with a
// dash, and otherwise become a code block.
func helpMarkdown(text string) string {
	blocks := helpBlock.FindAllString(text, -1)
	for i, block := range blocks {
		if strings.HasPrefix(block, "  ") && !strings.HasPrefix(block, "  - ") {
			blocks[i] = "```text\n" + unindent(block) + "\n```"
		} else {
			blocks[i] = inlineMarkdown(unindent(block))
		}
	}
	return strings.Join(blocks, "\n\n")
}

func unindent(text string) string {
	return strings.Trim(strings.ReplaceAll("\n"+text, "\n  ", "\n"), "\n")
}

func TestHelpMarkdown(t *testing.T) {
	t.Parallel()
	got := helpMarkdown("Send <key> to *.test with sluice serve --max-keys:\n  a <b>\n    c\nSee docs/start.md or $SLUICE_GRPC:\n  - d\n    e")
	want := "Send \\<key> to \\*.test with `sluice serve --max-keys`:\n\n```text\na <b>\n  c\n```\n\nSee [docs/start.md](../start.md) or `$SLUICE_GRPC`:\n\n- d\n  e"
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
