package sim

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "write what happens into the stories of testdata")

// TestStories executes each script of testdata. Lines that begin with # are comments, and indented ones say
// what happens. All others are commands: see story.execute. Time passes only with run and settle, and until a
// call is answered.
func TestStories(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got, err := play(string(b))
			if err != nil {
				t.Errorf("%v", err)
			}
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != string(b) {
				t.Errorf("this happens instead (-update writes it into the file):\n%s", got)
			}
		})
	}
}

// story is a cluster of one partition that a script controls. A key may have 20 units a minute and 3 leases.
type story struct {
	*world
	out  strings.Builder
	runs map[string]*run // by the name that the script gives them
}

// play executes a script and returns it with the lines that describe what happens.
func play(script string) (string, error) {
	s := &story{runs: make(map[string]*run)}
	for i, line := range strings.Split(strings.TrimSuffix(script, "\n"), "\n") {
		if strings.HasPrefix(line, " ") {
			continue
		}
		fmt.Fprintln(&s.out, line)
		if line == "" || line[0] == '#' {
			continue
		}
		if err := s.execute(strings.Fields(line)); err != nil {
			return s.out.String(), fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return s.out.String(), s.failed
}

// print adds an indented line to the result.
func (s *story) print(format string, args ...any) { fmt.Fprintf(&s.out, "  "+format+"\n", args...) }

// begin replaces the cluster by a new one of so many nodes, none of which has started.
func (s *story) begin(nodes int) {
	s.world = newWorld(1, nodes, 1, nil)
	s.engine, s.window = true, time.Minute
	s.onEvent = func(what string) { s.print("%7.3fs %s", time.Duration(s.now).Seconds(), what) }
}

// execute executes one line of the script, split into words.
func (s *story) execute(words []string) error {
	command, args := words[0], words[1:]
	if command == "nodes" {
		n, err := strconv.Atoi(strings.Join(args, " "))
		s.begin(n)
		return err
	}
	if s.world == nil {
		return fmt.Errorf("the first command must be nodes")
	}
	var named []*node
	for _, arg := range args {
		if n := s.byName[arg]; n != nil {
			named = append(named, n)
		}
	}
	last := args
	if len(args) > 0 {
		last = args[len(args)-1:]
	}
	switch command {
	case "run": // run 2s
		return s.wait(last)
	case "settle": // wait as long as the cluster may take, and check that it has settled
		s.run(s.now.add(settleTime))
		s.checkSettled()
		if s.failed == nil {
			s.print("settled")
		}
	case "show":
		s.show()
	case "heal":
		s.net.heal()
		s.ledger.inexactUntil = s.now.add(4 * time.Second)
	case "cut": // cut n1 n2: no message passes between them
		return s.cut(named)
	case "split": // split n1 n2: from all others
		s.ledger.allowErrors(time.Hour)
		s.net.split(func(n *node) bool { return contains(named, n) })
	case "check": // check a 5 times at n1
		if len(args) != 5 || len(named) != 1 {
			return fmt.Errorf("check KEY N times at NODE")
		}
		n, err := strconv.Atoi(args[1])
		s.check(args[0], n, named[0])
		return err
	case "acquire", "renew", "release": // acquire r1 of a at n1; renew r1 at n2
		if len(args) < 3 || len(named) != 1 {
			return fmt.Errorf("%s RUN [of KEY] at NODE", command)
		}
		return s.lease(command, args, named[0])
	default:
		return s.disturbNodes(command, named, last)
	}
	return nil
}

// contains reports whether n is one of the nodes.
func contains(nodes []*node, n *node) bool {
	return slices.Contains(nodes, n)
}

// wait lets the time pass that the words give, such as 2s.
func (s *story) wait(words []string) error {
	d, err := time.ParseDuration(strings.Join(words, " "))
	s.run(s.now.add(d))
	return err
}

// cut cuts all messages between two nodes.
func (s *story) cut(nodes []*node) error {
	if len(nodes) != 2 {
		return fmt.Errorf("cut NODE NODE")
	}
	s.ledger.allowErrors(time.Hour)
	s.net.setCut(nodes[0], nodes[1], true)
	s.net.setCut(nodes[1], nodes[0], true)
	return nil
}

// disturbNodes does what the command says to each of some nodes. last is the last word of the line.
func (s *story) disturbNodes(command string, nodes []*node, last []string) error {
	for _, n := range nodes {
		switch command {
		case "start": // joins the others, if there are any
			n.start(s.upCount() == 0)
		case "kill":
			n.kill()
		case "vanish":
			n.vanish()
		case "drain":
			n.drain()
		case "pause": // pause n1 10s: it wakes by itself
			d, err := time.ParseDuration(last[0])
			if err != nil {
				return err
			}
			n.pause(d)
		default:
			return fmt.Errorf("%s is no command", command)
		}
	}
	if len(nodes) == 0 {
		return fmt.Errorf("%s is no command, or has no node", command)
	}
	return nil
}

// check has a key ask for one unit so many times at a node, all at once, and prints the answers.
func (s *story) check(name string, times int, at *node) {
	allowed, denied := 0, 0
	for range times {
		s.newCheck(s.key(name), func(ok bool) {
			if ok {
				allowed++
			} else {
				denied++
			}
		}).arriveAt(at)
	}
	s.runUntil(func() bool { return allowed+denied == times })
	s.print("%d allowed, %d denied%s", allowed, denied, unanswered(times-allowed-denied))
}

// unanswered returns what to add to a line if n calls had no answer: "" for none.
func unanswered(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(", %d not answered", n)
}

// runUntil lets time pass until done returns true, or until no client waits any more.
func (s *story) runUntil(done func() bool) {
	for until := s.now.add(callTimeout); s.now < until && !done(); {
		s.run(s.now.add(time.Millisecond))
	}
}

// key returns the key with a name of one letter.
func (s *story) key(name string) key { return key{0, name[0]} }

// lease acquires, renews or releases the lease of a run at a node, and prints the answer.
func (s *story) lease(command string, args []string, at *node) error {
	r := s.runs[args[0]]
	if command == "acquire" && len(args) == 5 {
		r = s.newRun(s.key(args[2]))
		r.ttl = 30 * time.Second
		s.runs[args[0]] = r
	}
	if r == nil || command != "acquire" && r.lease == nil {
		return fmt.Errorf("%s has no lease", args[0])
	}
	answer := "not answered"
	answerWith := func(yes, no string) func(bool) {
		return func(ok bool) {
			if answer = no; ok {
				answer = yes
			}
		}
	}
	var c *call
	switch command {
	case "acquire":
		c = r.acquire(answerWith("granted", "denied"))
	case "renew":
		c = r.renew(answerWith("renewed", "gone"))
	default:
		c = r.release(answerWith("released", "had ended before"))
	}
	c.arriveAt(at)
	s.runUntil(func() bool { return answer != "not answered" })
	s.print("%s", answer)
	return nil
}

// show prints what each node holds, and what it has counted.
func (s *story) show() {
	for _, n := range s.nodes {
		switch {
		case n.draining && !n.up:
			s.print("%s left", n.name)
		case !n.up:
			s.print("%s is down", n.name)
		case n.paused:
			s.print("%s is paused", n.name)
		default:
			s.print("%s %s%s", n.name, n.describeRoute(0), s.describeCounts(n))
		}
	}
}

// describeCounts returns what a node has counted for each key; "" if nothing.
func (s *story) describeCounts(n *node) (all string) {
	for name := byte('a'); name <= 'z'; name++ {
		k := key{0, name}
		units, runs := n.store.units(k, n.local()), len(n.liveLeases(k))
		if units+runs > 0 {
			all += fmt.Sprintf("; %c: %d units, %d runs", name, units, runs)
		}
	}
	return all
}
