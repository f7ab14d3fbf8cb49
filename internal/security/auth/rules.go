package auth

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Method is an authentication method.
type Method string

// The authentication methods, as they are written in rules.
const (
	Trust       Method = "trust"         // admit without authentication
	Reject      Method = "reject"        // always reject
	Password    Method = "scram-sha-256" // password, verified without being transmitted
	Certificate Method = "cert"          // client certificate whose common name is the user name
)

// Rule is one access rule, like a line of pg_hba.conf.
type Rule struct {
	Text   string // the rule's source text
	Method Method
	// RequireCert is true if the client must present a valid certificate in addition to Method. RequireCertName is
	// true if the certificate's common name must also be the user name.
	RequireCert, RequireCertName bool

	encrypted *bool // whether TLS must be on or off; nil matches both
	databases []ruleToken
	users     []ruleToken
	addresses []netip.Prefix // nil matches all addresses
}

// ruleToken is one element of a comma-separated field in a rule. A quoted token is never a keyword.
type ruleToken struct {
	text   string
	quoted bool
}

func (n ruleToken) is(keyword string) bool { return !n.quoted && n.text == keyword }

// Rules is an ordered list of access rules. The first match wins.
type Rules []Rule

// Client holds the properties of a connection that rules are matched against.
type Client struct {
	User, Database string
	Address        netip.Addr
	Encrypted      bool
	// Member reports whether the user is a member of a role. If it is nil, the user is a member of no role.
	Member func(role string) bool
}

// Match returns the first rule that matches the client, or nil if none does.
func (r Rules) Match(c *Client) *Rule {
	for i := range r {
		if r[i].matches(c) {
			return &r[i]
		}
	}
	return nil
}

func (r *Rule) matches(c *Client) bool {
	if r.encrypted != nil && *r.encrypted != c.Encrypted {
		return false
	}
	address := c.Address.Unmap()
	return (r.addresses == nil || slices.ContainsFunc(r.addresses, func(p netip.Prefix) bool { return p.Contains(address) })) &&
		slices.ContainsFunc(r.databases, func(n ruleToken) bool {
			if n.is("samerole") || n.is("samegroup") {
				return c.Member != nil && c.Member(c.Database)
			}
			return n.is("all") || n.is("sameuser") && c.User == c.Database || n.text == c.Database
		}) &&
		slices.ContainsFunc(r.users, func(n ruleToken) bool {
			role, group := strings.CutPrefix(n.text, "+")
			return n.is("all") || n.text == c.User || group && !n.quoted && c.Member != nil && c.Member(role)
		})
}

// TrustsRemoteClients reports whether the rule admits clients from other machines without authentication.
func (r *Rule) TrustsRemoteClients() bool {
	if r.Method != Trust || r.RequireCert {
		return false
	}
	return r.addresses == nil || slices.ContainsFunc(r.addresses, func(p netip.Prefix) bool {
		return !p.Addr().IsLoopback() || p.Addr().Is4() && p.Bits() < 8 || p.Addr().Is6() && p.Bits() < 128
	})
}

// Fields returns the rule's fields as they were written, each split at its commas.
func (r *Rule) Fields() [][]string {
	fields, _ := split(r.Text) // cannot fail: the text was already parsed
	words := make([][]string, len(fields))
	for i, field := range fields {
		for _, n := range field {
			words[i] = append(words[i], n.text)
		}
	}
	return words
}

// Parse parses one rule per line. It ignores empty lines and comments, which start with '#'.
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

func (r *Rule) parse(fields [][]ruleToken) (err error) {
	if len(fields) < 5 {
		return fmt.Errorf("expected host|hostssl|hostnossl DATABASE USER ADDRESS METHOD [OPTION...]")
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
	for _, name := range slices.Concat(r.databases, r.users) {
		if !name.quoted && strings.IndexAny(name.text, "@/") == 0 {
			return fmt.Errorf("%q: files of names and regular expressions are not supported; list the names", name.text)
		}
	}
	if r.addresses, err = parseAddresses(fields[3]); err != nil {
		return err
	}
	switch m := fields[4][0]; {
	case m.is("trust"), m.is("reject"), m.is("scram-sha-256"), m.is("cert"):
		r.Method = Method(m.text)
	case m.is("md5"): // PostgreSQL also uses SCRAM for md5 if the stored secret is SCRAM
		r.Method = Password
	default:
		return fmt.Errorf("method %q is not trust, reject, scram-sha-256 or cert", m.text)
	}
	for _, option := range fields[5:] {
		switch text := option[0].text; text {
		case "clientcert=verify-ca":
			r.RequireCert = true
		case "clientcert=verify-full":
			r.RequireCert, r.RequireCertName = true, true
		default:
			return fmt.Errorf("option %q is not clientcert=verify-ca or clientcert=verify-full", text)
		}
	}
	if r.Method == Certificate {
		r.RequireCert, r.RequireCertName = true, true
	}
	return nil
}

func parseAddresses(list []ruleToken) (out []netip.Prefix, err error) {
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
				return nil, fmt.Errorf("address %q is not all, localhost, an IP address or a network such as 10.0.0.0/8", n.text)
			}
			p = netip.PrefixFrom(a, a.BitLen())
		}
		out = append(out, p.Masked())
	}
	return out, nil
}

// split splits a line into whitespace-separated fields, and each field into comma-separated tokens.
func split(line string) (fields [][]ruleToken, err error) {
	var field []ruleToken
	var word strings.Builder
	started, quoted, inside := false, false, false
	endWord := func() {
		if started {
			field = append(field, ruleToken{word.String(), quoted})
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
			return nil, fmt.Errorf("unterminated quoted string")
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
