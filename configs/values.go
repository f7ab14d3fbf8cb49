package configs

import (
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/security/auth"
)

// A binding connects a setting to its field in Config and defines the values that it accepts.
type binding struct {
	typeName string   // shown in the help, for example "duration"
	allowed  string   // describes the valid values in error messages
	choices  []string // the valid values, if the setting is an enumeration
	// set parses raw and stores the result in c. raw is a string if it comes from a flag, an
	// environment variable or a default. From a file it can be any YAML value.
	set func(c *Config, raw any) error
	// format returns the field's value in YAML syntax.
	format func(c *Config) string
}

// errInvalidValue is returned by the parsers. The caller adds the setting's name and its valid values.
var errInvalidValue = errors.New("invalid value")

// bind returns a binding for one field of Config. The field function returns a pointer to that field.
func bind[T any](typeName, allowed string, field func(*Config) *T, parse func(*T, any) error, format func(T) string) binding {
	return binding{
		typeName: typeName,
		allowed:  allowed,
		set:      func(c *Config, raw any) error { return parse(field(c), raw) },
		format:   func(c *Config) string { return format(*field(c)) },
	}
}

func unquoted(s string) string { return s }

func nameValue(field func(*Config) *string) binding {
	return bind("name", "a name of up to 63 letters, digits, '-' and '_'", field, setName, unquoted)
}

func optionalPathValue(field func(*Config) *string) binding {
	return bind("path", "a path, or empty", field, setOptionalText, strconv.Quote)
}

func optionalAddressValue(field func(*Config) *string) binding {
	return bind("host:port", "host:port, or empty", field, setOptionalAddress, strconv.Quote)
}

func choiceValue(field func(*Config) *string, choices ...string) binding {
	last := len(choices) - 1
	b := bind("string", strings.Join(choices[:last], ", ")+" or "+choices[last], field,
		func(dst *string, raw any) error { return setChoice(dst, raw, choices...) }, unquoted)
	b.choices = choices
	return b
}

// caseInsensitive returns a binding that converts a string value to lower case before b parses it.
func caseInsensitive(b binding) binding {
	set := b.set
	b.set = func(c *Config, raw any) error {
		if s, ok := raw.(string); ok {
			raw = strings.ToLower(s)
		}
		return set(c, raw)
	}
	return b
}

func intValue(field func(*Config) *int, low, high int) binding {
	return bind("int", fmt.Sprintf("an integer from %d to %d", low, high), field,
		func(dst *int, raw any) error { return setInt(dst, raw, low, high) }, strconv.Itoa)
}

func sizeValue(field func(*Config) *int64, low, high int64) binding {
	return bind("size", fmt.Sprintf("a size from %s to %s", formatSize(low), formatSize(high)), field,
		func(dst *int64, raw any) error { return setSize(dst, raw, low, high) }, formatSize)
}

// autoSizeValue is like sizeValue, but also accepts auto, which it stores as 0.
func autoSizeValue(field func(*Config) *int64, low, high int64) binding {
	parse := func(dst *int64, raw any) error {
		if raw == "auto" {
			*dst = 0
			return nil
		}
		return setSize(dst, raw, low, high)
	}
	return bind("size", "auto, or "+sizeValue(field, low, high).allowed, field, parse, func(bytes int64) string {
		if bytes == 0 {
			return "auto"
		}
		return formatSize(bytes)
	})
}

func durationValue(field func(*Config) *time.Duration, low, high time.Duration) binding {
	short := strings.NewReplacer("h0m0s", "h", "m0s", "m") // 1h instead of 1h0m0s
	return bind("duration", short.Replace(fmt.Sprintf("a duration from %s to %s", low, high)), field,
		func(dst *time.Duration, raw any) error { return setDuration(dst, raw, low, high) }, time.Duration.String)
}

func setText(dst *string, raw any) error {
	s, ok := raw.(string)
	if !ok || s == "" {
		return errInvalidValue
	}
	*dst = s
	return nil
}

func setAudit(dst *string, raw any) error {
	switch raw {
	case false: // YAML booleans are not file names
		raw = "off"
	case true, "on":
		raw = "log"
	}
	return setText(dst, raw)
}

func setOptionalText(dst *string, raw any) error {
	s, ok := raw.(string)
	if !ok {
		return errInvalidValue
	}
	*dst = s
	return nil
}

// setDatabase takes an empty name for the default.
func setDatabase(dst *string, raw any) error {
	if raw == "" {
		raw = "postgres"
	}
	return setText(dst, raw)
}

func setName(dst *string, raw any) error {
	var s string
	if err := setText(&s, raw); err != nil || len(s) > 63 {
		return errInvalidValue
	}
	for _, r := range s {
		if (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '_' {
			return errInvalidValue
		}
	}
	*dst = s
	return nil
}

func setAddress(dst *string, raw any) error {
	s, ok := raw.(string)
	if !ok {
		return errInvalidValue
	}
	_, port, err := net.SplitHostPort(s)
	if err != nil {
		return errInvalidValue
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > math.MaxUint16 {
		return errInvalidValue
	}
	*dst = s
	return nil
}

func setOptionalAddress(dst *string, raw any) error {
	if raw == "" {
		*dst = ""
		return nil
	}
	return setAddress(dst, raw)
}

func setChoice(dst *string, raw any, choices ...string) error {
	s, ok := raw.(string)
	if !ok || !slices.Contains(choices, s) {
		return errInvalidValue
	}
	*dst = s
	return nil
}

func setBool(dst *bool, raw any) error {
	switch v := raw.(type) {
	case bool:
		*dst = v
		return nil
	case string:
		b, err := strconv.ParseBool(v)
		if err != nil {
			return errInvalidValue
		}
		*dst = b
		return nil
	}
	return errInvalidValue
}

func setAccess(c *Config, raw any) (err error) {
	var lines []string
	switch v := raw.(type) {
	case string:
		for line := range strings.Lines(v) { // the text of a pg_hba.conf is accepted too
			if !strings.HasPrefix(strings.TrimSpace(line), "#") {
				lines = append(lines, strings.Split(line, ";")...)
			}
		}
	case []any:
		for _, line := range v {
			text, ok := line.(string)
			if !ok {
				return errInvalidValue
			}
			lines = append(lines, text)
		}
	default:
		return errInvalidValue
	}
	c.Access, err = auth.Parse(lines)
	return err
}

// The default access rules. LocalTrustRule applies only if there is no password file.
const (
	LocalTrustRule = "host all all localhost trust"
	passwordRule   = "host all all all scram-sha-256"
)

func formatAccess(c *Config) string {
	lines := make([]string, len(c.Access))
	for i := range c.Access {
		lines[i] = strconv.Quote(c.Access[i].Text)
	}
	return "[" + strings.Join(lines, ", ") + "]"
}

func setInt(dst *int, raw any, low, high int) error {
	var n int
	switch v := raw.(type) {
	case int:
		n = v
	case string:
		var err error
		if n, err = strconv.Atoi(v); err != nil {
			return errInvalidValue
		}
	default:
		return errInvalidValue
	}
	if n < low || n > high {
		return errInvalidValue
	}
	*dst = n
	return nil
}

func setDuration(dst *time.Duration, raw any, low, high time.Duration) error {
	s, ok := raw.(string)
	if !ok {
		return errInvalidValue
	}
	d, err := time.ParseDuration(s)
	if err != nil || d < low || d > high {
		return errInvalidValue
	}
	*dst = d
	return nil
}

// setThreshold parses a duration, or "off", which it stores as a negative duration.
func setThreshold(dst *time.Duration, raw any) error {
	if raw == "off" || raw == false {
		*dst = -time.Millisecond
		return nil
	}
	return setDuration(dst, raw, 0, 24*time.Hour)
}

func formatThreshold(d time.Duration) string {
	if d < 0 {
		return "off"
	}
	return d.String()
}

// sizeUnits lists the units that a size may have. The order matters: formatSize uses the first unit that divides the
// size evenly.
var sizeUnits = []struct {
	name  string
	bytes int64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"TB", 1e12}, {"GB", 1e9}, {"MB", 1e6}, {"kB", 1e3}, {"B", 1}}

func setSize(dst *int64, raw any, low, high int64) error {
	s, ok := raw.(string)
	if !ok {
		return errInvalidValue
	}
	for _, u := range sizeUnits {
		digits, found := strings.CutSuffix(s, u.name)
		if !found {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		if err != nil || n < 0 || n > high/u.bytes || n*u.bytes < low {
			return errInvalidValue
		}
		*dst = n * u.bytes
		return nil
	}
	return errInvalidValue
}

func setMemory(dst *Memory, raw any) error {
	s, _ := raw.(string)
	percent, ok := strings.CutSuffix(s, "%")
	if !ok {
		var m Memory
		if err := setSize(&m.Bytes, raw, 256<<20, 64<<40); err != nil {
			return err
		}
		*dst = m
		return nil
	}
	n, err := strconv.Atoi(strings.TrimSpace(percent))
	if err != nil || n < 5 || n > 90 {
		return errInvalidValue
	}
	*dst = Memory{Percent: n}
	return nil
}

func formatMemory(m Memory) string {
	if m.Bytes > 0 {
		return formatSize(m.Bytes)
	}
	return strconv.Itoa(m.Percent) + "%"
}

func formatSize(n int64) string {
	for _, u := range sizeUnits {
		if n >= u.bytes && n%u.bytes == 0 {
			return fmt.Sprintf("%d%s", n/u.bytes, u.name)
		}
	}
	return "0B"
}

func setNodes(c *Config, raw any) error {
	c.Cluster.Nodes = nil
	switch v := raw.(type) {
	case nil:
		return nil
	case string:
		if v == "" {
			return nil
		}
		for part := range strings.SplitSeq(v, ",") {
			name, address, _ := strings.Cut(part, "=")
			if err := addNode(c, name, address); err != nil {
				return err
			}
		}
		return nil
	case []any:
		for _, item := range v {
			m, ok := item.(map[string]any)
			if !ok || len(m) != 2 {
				return errInvalidValue
			}
			if err := addNode(c, m["name"], m["address"]); err != nil {
				return err
			}
		}
		return nil
	}
	return errInvalidValue
}

func addNode(c *Config, name, address any) error {
	var n string
	var node Node
	if err := setName(&n, name); err != nil {
		return err
	}
	if err := setAddress(&node.Address, address); err != nil {
		return err
	}
	node.Name = object.NodeID(n)
	c.Cluster.Nodes = append(c.Cluster.Nodes, node)
	return nil
}

func formatNodes(c *Config) string {
	parts := make([]string, len(c.Cluster.Nodes))
	for i, n := range c.Cluster.Nodes {
		parts[i] = fmt.Sprintf("{name: %s, address: %q}", n.Name, n.Address)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}
