"""Adds up the tokens of the model calls of one request."""

from dataclasses import dataclass, field, replace

from .estimate import ModelRequest
from .events import Counts, Event, Iterations
from .json_values import tokens_of


@dataclass
class _Call:
    """Collects the events of one model call.

    A server reports usage in one of three ways: once for the whole call, as running totals on many events, or
    (llama.cpp) once for each choice as it finishes. Only the last kind is added up.
    """

    id: str = ""
    id_changes: bool = False  # some servers give each chunk a new id
    ended: bool = False  # its last event has come
    failed: bool = False
    has_output: bool = False

    usage: Counts = Counts()  # the latest numbers
    iterations: Iterations = Iterations()
    images: int = 0
    running: bool = False  # usage has come with the output of an unfinished choice
    summarized: bool = False  # usage has come in an event that is about no single choice
    has_timings: bool = False

    choices: int = 0  # these three are as in Event
    finished: int = 0
    cut_off: int = 0
    finished_at_report: int = 0
    choice_reports: int = 0  # reports for single choices, and their sums
    choice_prompts: int = 0
    choice_outputs: int = 0

    text_bytes: int = 0
    unreported_bytes: int = 0  # those that came after the usage last covered them

    @property
    def has_report(self) -> bool:
        return any(self.usage) or self.iterations.tokens > 0

    @property
    def reported_output(self) -> int:
        return max(self.usage.output_tokens, self.choice_outputs)

    def precedes(self, event: Event) -> bool:
        """Returns whether the event belongs to the next model call."""
        same_id = bool(self.id) and event.id == self.id
        other_id = bool(self.id and event.id) and not same_id
        if event.is_first and self.ended:
            return True
        if event.kind == "message_start" and self.has_output:  # not so for responses, which llama.cpp interleaves
            return True
        if other_id and self.ended:
            return True
        reopens_choice = self._has_finished(event) and (event.has_output or not event.finished)
        if other_id and not self.id_changes and event.is_chunk:
            if self.summarized or reopens_choice and self.has_report:
                return True
        # Some servers repeat a finish_reason, with each of several tool calls.
        repeats_finish = same_id and not self.summarized and (event.finished > 0 or not self.has_report)
        return event.has_output and (self.ended or reopens_choice and not repeats_finish)

    def _has_finished(self, event: Event) -> bool:
        """Returns whether the event has choices, and all of them have finished before it."""
        return 0 < event.choices <= self.choices <= self.finished

    def add(self, event: Event, stream: bool) -> None:
        # Some proxies put an empty choice into the event that is about the call as a whole.
        summary = not event.choices or self._has_finished(event) and not (event.finished or event.has_output)
        if event.id and not (self.id and self._has_finished(event)):  # an empty chunk may be the next call's first
            self.id_changes |= self.id not in ("", event.id)
            self.id = event.id
        self.images = max(self.images, event.images)
        self.ended |= event.is_last
        self.failed |= event.failed
        self.has_output |= event.has_output
        self.has_timings |= event.has_timings
        self.choices = max(self.choices, event.choices)
        self.finished += event.finished
        self.cut_off += event.cut_off
        self.text_bytes += event.text_bytes
        self.unreported_bytes += event.text_bytes
        if event.iterations.tokens:
            self._add_iterations(event)
        if any(event.report):
            self.running |= stream and event.choices > 0 and not event.finished and event.has_output
            self.summarized |= summary
            self._add_report(event)

    def _add_iterations(self, event: Event) -> None:
        """Notes a list of iterations, which covers all output so far."""
        self.iterations, self.has_output, self.unreported_bytes = event.iterations, True, 0
        if not event.iterations.has_message and not any(event.report):
            self.usage = Counts()  # no reply was generated, whatever the first event said

    def _add_report(self, event: Event) -> None:
        report, before = event.report, self.reported_output
        self.usage = self.usage.updated(report)
        follows_choice = self.finished > self.finished_at_report or event.has_timings
        if follows_choice and not self.running and self.choice_reports < min(self.finished, self.choices):
            self.choice_reports += 1
            self.choice_prompts += report.prompt_tokens
            self.choice_outputs += report.output_tokens
        self.finished_at_report = self.finished
        # Anthropic's first event has a placeholder for the output.
        reports_output = report.output_tokens > 0 and not event.is_first
        self.has_output |= reports_output
        # A number that merely repeats next to new text doesn't cover that text.
        if self.reported_output > before or reports_output and not event.has_output:
            self.unreported_bytes = 0

    def tokens(self, request: ModelRequest) -> int:
        """Returns what the server has reported, plus an estimate of what that doesn't cover."""
        if self.failed and not self.has_output:
            return 0
        # The choices for one prompt share it, although each reports it.
        prompt = max(self.usage.prompt_tokens, self.choice_prompts // request.per_prompt)
        output = self.reported_output
        if self._lacks_choices():
            prompt = max(prompt, request.prompt)
            longest = min(self.usage.output_tokens, request.answer_length)  # of a choice that was cut off
            output = max(output, tokens_of(self.text_bytes), self.cut_off * longest)
        else:
            if not (prompt or self.usage.total or self.iterations.tokens):
                prompt = request.prompt
            output += tokens_of(self.unreported_bytes)
        if self.iterations.has_message:
            return max(prompt + output, self.iterations.tokens) + self.images
        return prompt + output + self.iterations.tokens + self.images

    def _lacks_choices(self) -> bool:
        """Returns whether the usage so far covers only some of several choices."""
        some_reports = self.has_timings and self.choice_reports < self.choices
        return self.choices > 1 and (some_reports or self.running and not self.summarized)


@dataclass
class Tally:
    """The calls that have ended, and the stream that is being read."""

    request: ModelRequest
    #: How many whole answers had no usage, and an estimate of their tokens.
    unknown: int = 0
    unknown_tokens: int = 0
    _stream: _Call = field(default_factory=_Call)
    _ended_calls: int = 0
    _ended_tokens: int = 0
    _ended_report: bool = False
    _ended_in_error: bool = False

    @property
    def has_report(self) -> bool:
        """Whether the server has reported usage for any call."""
        return self._ended_report or self._stream.has_report

    @property
    def failed(self) -> bool:
        """Whether the last call has ended with an error."""
        return self._stream.failed or self._ended_in_error and self._stream == _Call()

    @property
    def awaits_usage(self) -> bool:
        """Whether the stream has output that no usage covers yet."""
        return self._stream.unreported_bytes > 0

    @property
    def is_streaming(self) -> bool:
        """Whether a stream has begun, and has not yet ended with its usage."""
        stream = self._stream
        return stream != _Call() and not (stream.has_report and (stream.ended or stream.finished))

    def copy(self) -> Tally:
        return replace(self, _stream=replace(self._stream))

    def tokens(self, failed: bool) -> int:
        """Returns the tokens of all calls except the unknown ones. `failed` says that the last call has failed."""
        stream = self._stream
        if not stream.has_output and (failed or self._ended_calls and not stream.has_report):
            return self._ended_tokens
        return self._ended_tokens + stream.tokens(self.request)

    def add_event(self, event: Event) -> None:
        """Counts the next event of a stream."""
        if self._stream.precedes(event):
            self._end_stream(failed=False)
        self._stream.add(event, stream=True)

    def add_answer(self, parts: list[Event], failed: bool) -> None:
        """Counts a whole answer. It has several parts if llama.cpp sends a list, and none if it is unreadable.

        `failed` says that the caller has seen an error, so that an answer without output or usage is that error.
        """
        stream = self._stream
        if len(parts) == 1 and stream.id and parts[0].id == stream.id:
            self._add_final_message(parts[0])
            return
        # A stream that is replaced before it has any output has failed.
        self._end_stream(failed=not stream.ended and not stream.finished)
        calls = []
        for part in parts:
            calls.append(_Call())
            calls[-1].add(part, stream=False)
        reported = [call for call in calls if call.has_report]
        self._ended_tokens += sum(call.tokens(self.request) for call in reported)
        self._ended_report |= bool(reported)
        is_error = (failed or any(call.failed for call in calls)) and not any(call.has_output for call in calls)
        self._ended_in_error = is_error
        if not reported and not is_error:
            self.unknown += 1
            self.unknown_tokens += self.request.prompt + tokens_of(sum(call.text_bytes for call in calls))

    def _add_final_message(self, message: Event) -> None:
        """Ends the stream with the message that an SDK has assembled from it, which counts only if it says more."""
        stream = self._stream
        if not stream.has_report or message.report.output_tokens > stream.reported_output:
            stream.add(Event(report=message.report, iterations=message.iterations), stream=True)
        self._end_stream(message.failed)

    def _end_stream(self, failed: bool) -> None:
        self._ended_tokens = self.tokens(failed)
        self._ended_report = self.has_report
        self._ended_calls += 1
        self._stream = _Call()
