package publication

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The names of the supported replication commands, which are also their command tags. SHOW is executed as SQL.
const (
	IdentifySystem   = "IDENTIFY_SYSTEM"
	CreateSlot       = "CREATE_REPLICATION_SLOT"
	DropSlot         = "DROP_REPLICATION_SLOT"
	StartReplication = "START_REPLICATION"
)

var commandNames = []string{
	IdentifySystem, CreateSlot, DropSlot, StartReplication, "ALTER_REPLICATION_SLOT", "BASE_BACKUP", "READ_REPLICATION_SLOT", "TIMELINE_HISTORY",
}

// The values of Command.Snapshot.
const (
	ExportSnapshot = "export"
	UseSnapshot    = "use"
	NoSnapshot     = "nothing"
)

// Command is a replication command.
type Command struct {
	Name string
	Slot string

	// Plugin, Temporary and Snapshot belong to CreateSlot.
	Plugin    string
	Temporary bool
	Snapshot  string
	// Wait belongs to DropSlot.
	Wait bool
	// Start, Publications, Binary and Messages belong to StartReplication.
	Start        LSN
	Publications []string
	Binary       bool
	Messages     bool
}

// IsCommand reports whether a query is a replication command instead of SQL.
func IsCommand(query string) bool { return CommandName(query) != "" }

// CommandName returns the name of the replication command with which a query starts, or "" if there is none.
func CommandName(query string) string {
	query = strings.TrimLeft(query, spaces)
	for _, name := range commandNames {
		if len(query) >= len(name) && strings.EqualFold(query[:len(name)], name) {
			return name
		}
	}
	return ""
}

const (
	spaces = " \t\n\r\f"
	// maxCommandBytes bounds the work of parsing.
	maxCommandBytes = 64 << 10
)

// tokenPattern matches a quoted string or name, a word, which may be a number or an LSN, or any other character.
var tokenPattern = regexp.MustCompile(`'(?:[^']|'')*'|"(?:[^"]|"")*"|[\w$/\x{80}-\x{10FFFF}]+|\S`)

// parser consumes tokens. After the first error, it behaves as if at the end of its input.
type parser struct {
	tokens []string
	err    error
}

// Parse parses a query for which IsCommand is true.
func Parse(query string) (*Command, error) {
	if len(query) > maxCommandBytes {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "replication command is longer than %d bytes", maxCommandBytes)
	}
	p := &parser{tokens: tokenPattern.FindAllString(query, -1)}
	c := &Command{Name: strings.ToUpper(p.name())}
	switch c.Name {
	case IdentifySystem:
	case CreateSlot:
		p.createSlot(c)
	case DropSlot:
		c.Slot = p.name()
		c.Wait = p.accept("WAIT")
	case StartReplication:
		p.startReplication(c)
	default:
		if slices.Contains(commandNames, c.Name) {
			return nil, pgerror.NotSupported("%s", c.Name)
		}
		p.fail(pgerror.New(pgerror.SyntaxError, "unrecognized replication command \"%s\"", c.Name))
	}
	if p.accept(";"); len(p.tokens) > 0 {
		p.syntaxError()
	}
	return c, p.err
}

func (p *parser) fail(err error) {
	if p.err == nil {
		p.err, p.tokens = err, nil
	}
}

func (p *parser) syntaxError() {
	if len(p.tokens) == 0 {
		p.fail(pgerror.New(pgerror.SyntaxError, "syntax error at end of input"))
		return
	}
	p.fail(pgerror.New(pgerror.SyntaxError, "syntax error at or near \"%s\"", p.tokens[0]))
}

func (p *parser) at(word string) bool {
	return len(p.tokens) > 0 && strings.EqualFold(p.tokens[0], word)
}

func (p *parser) accept(word string) bool {
	found := p.at(word)
	if found {
		p.tokens = p.tokens[1:]
	}
	return found
}

func (p *parser) expect(word string) {
	if !p.accept(word) {
		p.syntaxError()
	}
}

// name consumes a word, which it converts to lower case, or a quoted name or string.
func (p *parser) name() string {
	if len(p.tokens) == 0 || len(p.tokens[0]) == 1 && strings.ContainsAny(p.tokens[0], `(),;'"`) {
		p.syntaxError()
		return ""
	}
	token := p.tokens[0]
	p.tokens = p.tokens[1:]
	if quote := token[:1]; quote == `"` || quote == "'" {
		return strings.ReplaceAll(token[1:len(token)-1], quote+quote, quote)
	}
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, token)
}

// options parses a list in parentheses, if there is one. An option without a value gets "true".
func (p *parser) options(use func(name, value string)) {
	if !p.accept("(") {
		return
	}
	seen := make(map[string]bool)
	for more := true; more; more = p.accept(",") {
		name, value := p.name(), "true"
		if !p.at(",") && !p.at(")") {
			value = p.name()
		}
		if seen[name] {
			p.fail(pgerror.New(pgerror.SyntaxError, "conflicting or redundant options"))
		}
		seen[name] = true
		use(name, value)
	}
	p.expect(")")
}

func (p *parser) boolean(name, value string) bool {
	v, err := datum.ParseText(value, datum.Bool, nil)
	if err != nil {
		p.fail(pgerror.New(pgerror.SyntaxError, "%s requires a Boolean value", name))
		return false
	}
	return v.Bool()
}

func errPhysical() error {
	return pgerror.NotSupported("physical replication").WithHint("Use a logical replication slot with the plugin %s.", Plugin)
}

// ErrTwoPhase returns the error for a request to decode prepared transactions.
func ErrTwoPhase() error { return pgerror.NotSupported("the option two_phase") }

func (p *parser) createSlot(c *Command) {
	c.Slot = p.name()
	if c.Temporary = p.accept("TEMPORARY"); p.at("PHYSICAL") {
		p.fail(errPhysical())
	}
	p.expect("LOGICAL")
	c.Plugin, c.Snapshot = p.name(), ExportSnapshot
	p.options(func(name, value string) {
		switch {
		case name == "snapshot" && slices.Contains([]string{ExportSnapshot, UseSnapshot, NoSnapshot}, value):
			c.Snapshot = value
		case name == "snapshot":
			p.fail(pgerror.New(pgerror.InvalidParameterValue, "unrecognized value for %s option \"snapshot\": \"%s\"", CreateSlot, value))
		case name != "two_phase":
			p.fail(pgerror.New(pgerror.InvalidParameterValue, "unrecognized option: %s", name))
		case p.boolean(name, value):
			p.fail(ErrTwoPhase())
		}
	})
	switch { // the syntax before PostgreSQL 15
	case p.accept("EXPORT_SNAPSHOT"):
	case p.accept("NOEXPORT_SNAPSHOT"):
		c.Snapshot = NoSnapshot
	case p.accept("USE_SNAPSHOT"):
		c.Snapshot = UseSnapshot
	}
	if p.at("TWO_PHASE") {
		p.fail(ErrTwoPhase())
	}
}

func (p *parser) startReplication(c *Command) {
	if p.accept("SLOT") {
		c.Slot = p.name()
	}
	if c.Slot == "" || !p.accept("LOGICAL") {
		p.fail(errPhysical())
	}
	start, err := datum.ParseText(p.name(), datum.LSN, nil)
	if err != nil {
		p.fail(err)
	}
	c.Start = LSN(start.LSN())
	version := "0"
	p.options(func(name, value string) {
		switch name {
		case "proto_version":
			version = value
		case "publication_names":
			c.Publications = p.nameList(value)
		case "binary":
			c.Binary = p.boolean(name, value)
		case "messages":
			c.Messages = p.boolean(name, value)
		case "streaming": // it only permits sending open transactions, which is never needed
			p.boolean(name, value)
		case "two_phase":
			if p.boolean(name, value) {
				p.fail(ErrTwoPhase())
			}
		default:
			p.fail(pgerror.New(pgerror.InvalidParameterValue, "unrecognized %s option: %s", Plugin, name))
		}
	})
	switch {
	case len(p.tokens) > 1: // the caller reports the syntax error
	case !slices.Contains([]string{"1", "2", "3"}, version):
		p.fail(pgerror.NotSupported("proto_version %s", version).WithHint("Set the option proto_version to 1, 2 or 3."))
	case len(c.Publications) == 0:
		p.fail(pgerror.New(pgerror.InvalidParameterValue, "publication_names parameter missing"))
	}
}

// namePattern matches an element of publication_names, and the comma after it.
var namePattern = regexp.MustCompile(`^\s*("(?:[^"]|"")+"|[^\s,"][^\s,]*)\s*(,|$)`)

// nameList splits a comma-separated list of identifiers.
func (p *parser) nameList(text string) (names []string) {
	for {
		match := namePattern.FindStringSubmatch(text)
		if match == nil || match[1][0] == '\'' {
			p.fail(pgerror.New(pgerror.InvalidName, "invalid publication_names syntax"))
			return nil
		}
		names, text = append(names, (&parser{tokens: match[1:2]}).name()), text[len(match[0]):]
		if match[2] == "" {
			return names
		}
	}
}
