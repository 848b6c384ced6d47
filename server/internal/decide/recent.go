package decide

import "github.com/overten/sluice/cluster/diagnosis"

// The ports report to the node's status through these methods. They log the same events themselves.

// ReportBug reports that a call has failed with an internal error.
func (s *Service) ReportBug() {
	s.Recent.Report(diagnosis.InternalError, "a call failed with an internal error. Please report this bug, with the error in the node's log")
}

// ReportMistake reports that a part of a request was ignored, adjusted or rejected.
func (s *Service) ReportMistake(text string) { s.Recent.Report(diagnosis.CallerMistake, text) }
