package diagnosis

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const loggedList = "testdata/logged.txt"

// notOfANode matches the source files that sluice serve doesn't run.
var notOfANode = regexp.MustCompile(`_test\.go$|/testdata/|^server/servertest/|^cmd/sluice/internal/((servecmd/)?(gateway|demo)|callcmd/acquire|clitest/)`)

// A node must not log a lasting condition while sluice status calls it healthy.
func TestEveryWarningIsInTheStatusOrHasAReason(t *testing.T) {
	entries := readLoggedList(t)
	matched := make(map[string][]string) // the messages, by entry
	for _, m := range loggedMessages(t, os.DirFS("../.."), "cluster", "server", "customer", "internal", "cmd/sluice") {
		i := slices.IndexFunc(entries, func(entry string) bool { return strings.HasPrefix(m.text, entry) })
		if i < 0 {
			t.Errorf("%s logs %q. If the condition can last, show it in sluice status. Either way, add it to cluster/diagnosis/%s", m.at, m.text, loggedList)
		} else if !slices.Contains(matched[entries[i]], m.text) {
			matched[entries[i]] = append(matched[entries[i]], m.text)
		}
	}
	for _, entry := range entries {
		if messages := matched[entry]; len(messages) != 1 {
			t.Errorf("%s: %q must be the start of exactly one message, but it matches %q", loggedList, entry, messages)
		}
	}
}

func TestWarningsAreFoundInAnyForm(t *testing.T) {
	dir := t.TempDir()
	const source = `package p
const constant = "a constant"
var Incident1, Incident2 = warning("by a helper"), Incident{level: slog.LevelError, line: "an incident"}
func warning(line string) Incident { return Incident{slog.LevelWarn, line, ""} }
func forward(count int, message string) { log.Warn(message) }
func f(port string) {
	log.Warn("the " + port + " port")
	s.Log().ErrorContext(ctx, constant)
	log.LogAttrs(ctx, level, "any level")
	forward(1, "forwarded")
	first := "one of"
	first = "two texts"
	log.Error(first)
	log.Warn(describe())

	log.Info("information")
	log.Log(ctx, slog.LevelDebug, "details")
	_ = status.Error(codes.Internal, err.Error())
}`
	if err := os.WriteFile(filepath.Join(dir, "p.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range loggedMessages(t, os.DirFS(dir), ".") {
		got = append(got, m.text)
	}
	slices.Sort(got)
	want := []string{"a constant", "an incident", "any level", "by a helper", "forwarded", "one of", "the {port} port", "two texts", "{describe()}"}
	if !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
}

// readLoggedList returns the entries of the list, and checks its headings.
func readLoggedList(t *testing.T) (entries []string) {
	text, err := os.ReadFile(loggedList)
	if err != nil {
		t.Fatal(err)
	}
	hasHeading := false
	kinds := declaredKinds(t)
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		switch kind, rest, _ := strings.Cut(line, ": "); {
		case line == "":
			hasHeading = false
		case line[0] == '#':
		case line[0] == '\t' && hasHeading:
			entries = append(entries, line[1:])
		case kind == "status":
			hasHeading = true
			for code := range strings.SplitSeq(rest, ", ") {
				if !slices.ContainsFunc(kinds, func(d declaration) bool { return d.kind.Code() == code }) {
					t.Errorf("%s: there is no code %q", loggedList, code)
				}
			}
		case kind == "log only":
			hasHeading = true
		default:
			t.Errorf("%s: %q is neither a heading nor an entry below one", loggedList, line)
		}
	}
	return entries
}

// A loggedMessage is the text of a warning or an error, with {expression} for its variable parts.
type loggedMessage struct{ at, text string }

// loggedMessages returns the warnings and errors of the node's source below dirs.
func loggedMessages(t *testing.T, root fs.FS, dirs ...string) (all []loggedMessage) {
	files := token.NewFileSet()
	packages := make(map[string][]*ast.File)
	for _, dir := range dirs {
		err := fs.WalkDir(root, dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || notOfANode.MatchString(name) {
				return err
			}
			source, err := fs.ReadFile(root, name)
			if err != nil {
				return err
			}
			file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
			packages[filepath.Dir(name)] = append(packages[filepath.Dir(name)], file)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for dir := range packages {
		all = append(all, logSource{files, packages, dir}.find(messageOfLogCall)...)
	}
	return all
}

// messageOfLogCall returns the message if node may log a warning or an error, or defines such an Incident.
func messageOfLogCall(node ast.Node) ast.Expr {
	if literal, ok := node.(*ast.CompositeLit); ok && literal.Type != nil && types.ExprString(literal.Type) == "Incident" && len(literal.Elts) > 1 {
		return unlessHarmless(valueOf(literal.Elts[0]), valueOf(literal.Elts[1]))
	}
	call, ok := node.(*ast.CallExpr)
	if !ok || slices.Contains([]string{"status.Error", "http.Error"}, types.ExprString(call.Fun)) {
		return nil
	}
	switch name, args := calleeOf(call), call.Args; {
	case (name == "Warn" || name == "Error") && len(args) > 0:
		return args[0]
	case (name == "WarnContext" || name == "ErrorContext") && len(args) > 1:
		return args[1]
	case (name == "Log" || name == "LogAttrs") && len(args) > 2:
		return unlessHarmless(args[1], args[2])
	case name == "NewLogLogger":
		return unlessHarmless(args[1], call)
	}
	return nil
}

func unlessHarmless(level, message ast.Expr) ast.Expr {
	if name := types.ExprString(level); name == "slog.LevelDebug" || name == "slog.LevelInfo" {
		return nil
	}
	return message
}

func valueOf(element ast.Expr) ast.Expr {
	if pair, ok := element.(*ast.KeyValueExpr); ok {
		return pair.Value
	}
	return element
}

func calleeOf(call *ast.CallExpr) string {
	name := types.ExprString(call.Fun)
	return name[strings.LastIndex(name, ".")+1:]
}

// A logSource is the source of the package in dir, among all packages.
type logSource struct {
	files    *token.FileSet
	packages map[string][]*ast.File // by directory
	dir      string
}

// users returns the packages that can call decl.
func (s logSource) users(decl *ast.FuncDecl) []logSource {
	all := []logSource{s}
	importsThis := func(file *ast.File) bool {
		return slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return strings.HasSuffix(i.Path.Value, "/"+s.dir+`"`) })
	}
	for dir, source := range s.packages {
		if decl.Name.IsExported() && slices.ContainsFunc(source, importsThis) {
			all = append(all, logSource{s.files, s.packages, dir})
		}
	}
	return all
}

// find returns the texts of the expressions that messageOf picks. If one is a parameter, it goes on with the
// calls of that function.
func (s logSource) find(messageOf func(ast.Node) ast.Expr) (all []loggedMessage) {
	for _, file := range s.packages[s.dir] {
		for _, decl := range file.Decls {
			for node := range ast.Preorder(decl) {
				message := messageOf(node)
				if message == nil {
					continue
				}
				if argumentOf := forwardedBy(decl, message); argumentOf != nil {
					for _, user := range s.users(decl.(*ast.FuncDecl)) {
						all = append(all, user.find(argumentOf)...)
					}
					continue
				}
				for _, text := range s.texts(decl, message) {
					all = append(all, loggedMessage{s.files.Position(node.Pos()).String(), text})
				}
			}
		}
	}
	return all
}

// forwardedBy returns nil unless decl is a function of which message is a parameter. The result picks that
// argument from calls of the function.
func forwardedBy(decl ast.Decl, message ast.Expr) func(ast.Node) ast.Expr {
	function, ok := decl.(*ast.FuncDecl)
	if !ok {
		return nil
	}
	var parameters []string
	for _, field := range function.Type.Params.List {
		for _, name := range field.Names {
			parameters = append(parameters, name.Name)
		}
	}
	i := slices.Index(parameters, types.ExprString(message))
	if i < 0 {
		return nil
	}
	return func(node ast.Node) ast.Expr {
		if call, ok := node.(*ast.CallExpr); ok && calleeOf(call) == function.Name.Name && len(call.Args) > i {
			return call.Args[i]
		}
		return nil
	}
}

// texts returns what a message in decl may say.
func (s logSource) texts(decl ast.Decl, message ast.Expr) (all []string) {
	if name, ok := message.(*ast.Ident); ok {
		values := valuesOf(name.Name, decl)
		for _, file := range s.packages[s.dir] {
			for _, other := range file.Decls {
				if general, ok := other.(*ast.GenDecl); ok && general.Tok == token.CONST && values == nil {
					values = valuesOf(name.Name, other)
				}
			}
		}
		for _, value := range values {
			all = append(all, textOf(value))
		}
	}
	if all == nil {
		return []string{textOf(message)}
	}
	return all
}

// valuesOf returns what decl assigns to name.
func valuesOf(name string, decl ast.Decl) (values []ast.Expr) {
	for node := range ast.Preorder(decl) {
		switch node := node.(type) {
		case *ast.AssignStmt:
			if i := slices.IndexFunc(node.Lhs, func(e ast.Expr) bool { return types.ExprString(e) == name }); i >= 0 && i < len(node.Rhs) {
				values = append(values, node.Rhs[i])
			}
		case *ast.ValueSpec:
			if i := slices.IndexFunc(node.Names, func(id *ast.Ident) bool { return id.Name == name }); i >= 0 && i < len(node.Values) {
				values = append(values, node.Values[i])
			}
		}
	}
	return values
}

func textOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.BinaryExpr:
		return textOf(e.X) + textOf(e.Y)
	}
	return "{" + types.ExprString(e) + "}"
}
