package auth

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Method is how a client proves who it is.
type Method string

// The methods, as they are written in rules.
const (
	Trust       Method = "trust"         // it need not
	Reject      Method = "reject"        // it cannot
	Password    Method = "scram-sha-256" // by a password, which does not travel
	Certificate Method = "cert"          // by a certificate whose common name is the user's
)

// Rule is one rule.
type Rule struct {
	Text   string // as it was written
	Method Method
	// Verified says that the client has to show a certificate beside what Method demands, and
	// Named that this has to be the user's.
	Verified, Named bool

	encrypted *bool // nil: either way
	databases []name
	users     []name
	addresses []netip.Prefix // nil: all
}

// name is one word of a list. Quoted ones are no keywords.
type name struct {
	text   string
	quoted bool
}

func (n name) is(keyword string) bool { return !n.quoted && n.text == keyword }

// Rules are asked in their order.
type Rules []Rule

// Client is a connection before its session.
type Client struct {
	User, Database string
	Address        netip.Addr
	Encrypted      bool
	// Member reports whether the user is a member of a role; nil: of none.
	Member func(role string) bool
}

// Match returns the first rule that fits; nil where none does.
func (r Rules) Match(c *Client) *Rule {
	for i := range r {
		if r[i].fits(c) {
			return &r[i]
		}
	}
	return nil
}

func (r *Rule) fits(c *Client) bool {
	if r.encrypted != nil && *r.encrypted != c.Encrypted {
		return false
	}
	address := c.Address.Unmap()
	return (r.addresses == nil || slices.ContainsFunc(r.addresses, func(p netip.Prefix) bool { return p.Contains(address) })) &&
		slices.ContainsFunc(r.databases, func(n name) bool {
			return n.is("all") || n.is("sameuser") && c.User == c.Database || n.text == c.Database
		}) &&
		slices.ContainsFunc(r.users, func(n name) bool {
			role, group := strings.CutPrefix(n.text, "+")
			return n.is("all") || n.text == c.User || group && !n.quoted && c.Member != nil && c.Member(role)
		})
}

// TrustsStrangers reports whether the rule lets clients of other machines in without any
// proof.
func (r *Rule) TrustsStrangers() bool {
	if r.Method != Trust || r.Verified {
		return false
	}
	return r.addresses == nil || slices.ContainsFunc(r.addresses, func(p netip.Prefix) bool {
		return !p.Addr().IsLoopback() || p.Addr().Is4() && p.Bits() < 8 || p.Addr().Is6() && p.Bits() < 128
	})
}

// Words are the fields of the rule as they were written, each with the words between its commas.
func (r *Rule) Words() [][]string {
	fields, _ := split(r.Text) // it was read before
	words := make([][]string, len(fields))
	for i, field := range fields {
		for _, n := range field {
			words[i] = append(words[i], n.text)
		}
	}
	return words
}

// Parse reads rules. Empty lines, and what follows a '#', are passed over.
func Parse(lines []string) (Rules, error) {
	rules := make(Rules, 0, len(lines))
	for _, line := range lines {
		fields, err := split(line)
		if err != nil {
			return nil, fmt.Errorf("access rule %q: %w", line, err)
		}
		if len(fields) == 0 {
			continue
		}
		r := Rule{Text: strings.TrimSpace(line)}
		if err := r.parse(fields); err != nil {
			return nil, fmt.Errorf("access rule %q: %w", line, err)
		}
		rules = append(rules, r)
	}
	return rules, nil
}

func (r *Rule) parse(fields [][]name) (err error) {
	if len(fields) < 5 {
		return fmt.Errorf("a rule is: host|hostssl|hostnossl DATABASE USER ADDRESS METHOD [OPTION...]")
	}
	switch kind := fields[0][0]; {
	case kind.is("host"):
	case kind.is("hostssl"), kind.is("hostnossl"):
		encrypted := kind.text == "hostssl"
		r.encrypted = &encrypted
	default:
		return fmt.Errorf("%q is not host, hostssl or hostnossl", kind.text)
	}
	r.databases, r.users = fields[1], fields[2]
	if r.addresses, err = parseAddresses(fields[3]); err != nil {
		return err
	}
	switch m := fields[4][0]; {
	case m.is("trust"), m.is("reject"), m.is("scram-sha-256"), m.is("cert"):
		r.Method = Method(m.text)
	case m.is("md5"): // PostgreSQL asks for SCRAM as well where a password is kept for that
		r.Method = Password
	default:
		return fmt.Errorf("method %q is not trust, reject, scram-sha-256 or cert", m.text)
	}
	for _, option := range fields[5:] {
		switch text := option[0].text; text {
		case "clientcert=verify-ca":
			r.Verified = true
		case "clientcert=verify-full":
			r.Verified, r.Named = true, true
		default:
			return fmt.Errorf("option %q is not clientcert=verify-ca or clientcert=verify-full", text)
		}
	}
	if r.Method == Certificate {
		r.Verified, r.Named = true, true
	}
	return nil
}

func parseAddresses(list []name) (out []netip.Prefix, err error) {
	for _, n := range list {
		switch {
		case n.is("all"):
			return nil, nil
		case n.is("localhost"), n.is("samehost"):
			out = append(out, netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128"))
			continue
		}
		p, err := netip.ParsePrefix(n.text)
		if err != nil {
			a, bad := netip.ParseAddr(n.text)
			if bad != nil {
				return nil, fmt.Errorf("address %q is not all, localhost, an address, or a network as 10.0.0.0/8", n.text)
			}
			p = netip.PrefixFrom(a, a.BitLen())
		}
		out = append(out, p.Masked())
	}
	return out, nil
}

// split takes a line apart into fields, and these into the words between their commas.
func split(line string) (fields [][]name, err error) {
	var field []name
	var word strings.Builder
	started, quoted, inside := false, false, false
	endWord := func() {
		if started {
			field = append(field, name{word.String(), quoted})
		}
		word.Reset()
		started, quoted = false, false
	}
	for _, c := range line + "\n" {
		switch {
		case c == '"':
			inside, quoted, started = !inside, true, true
		case inside && c != '\n':
			word.WriteRune(c)
		case inside:
			return nil, fmt.Errorf("a quote is not closed")
		case c == ',':
			endWord()
		case c == '#', c == ' ', c == '\t', c == '\n', c == '\r':
			if endWord(); field != nil {
				fields, field = append(fields, field), nil
			}
			if c == '#' {
				return fields, nil
			}
		default:
			word.WriteRune(c)
			started = true
		}
	}
	return fields, nil
}
