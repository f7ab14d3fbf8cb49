package configs

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/ssmr/ssmr/internal/lib/spelling"
	"github.com/ssmr/ssmr/internal/lib/textfile"
)

// Load parses command-line arguments, without the program name, and then calls FromFlags.
func Load(args, environ []string) (*Config, error) {
	flags := pflag.NewFlagSet("ssmr-server", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	AddFlags(flags)
	if err := flags.Parse(args); err != nil {
		return nil, SuggestFlag(flags, err)
	}
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	return FromFlags(flags, environ)
}

// FromFlags builds a configuration from the parsed flags that AddFlags defined, the environment
// (entries of the form "NAME=value"), and the file named by --config or SSMR_CONFIG. The error
// for an invalid value names the setting, the source of the value, and the valid values.
func FromFlags(flags *pflag.FlagSet, environ []string) (*Config, error) {
	file := flags.Lookup("config").Value.String()
	for _, entry := range environ {
		if path, ok := strings.CutPrefix(entry, envName("config")+"="); ok && !flags.Changed("config") {
			file = path
		}
	}
	v := viper.New()
	for _, s := range settings {
		v.SetDefault(s.name, s.defaultValue)
	}
	maps, err := readFile(v, file)
	if err != nil {
		return nil, err
	}
	sources := make(map[string]string)
	for _, s := range settings {
		if v.InConfig(s.name) {
			sources[s.name] = "file " + file
		}
	}
	if err := readEnvironment(v, environ, sources); err != nil {
		return nil, err
	}
	for _, s := range settings {
		if f := flags.Lookup(flagName(s.name)); f.Changed {
			v.Set(s.name, f.Value.String())
			sources[s.name] = "flag --" + f.Name
		}
	}
	for name := range maps {
		if sources[name] != "file "+file {
			delete(maps, name)
		}
	}
	return parseSettings(v, maps, sources)
}

// readFile reads a configuration file into v. It also returns the YAML nodes of the file's
// map-valued settings; see readMapSettings.
func readFile(v *viper.Viper, file string) (map[string]*yaml.Node, error) {
	if file == "" {
		return nil, nil
	}
	text, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("could not read configuration file: %w", err)
	}
	if err := checkOneDocument(text); err != nil {
		return nil, fmt.Errorf("configuration file %s: %w", file, err)
	}
	v.SetConfigType("yaml")
	if err := v.ReadConfig(bytes.NewReader(text)); err != nil {
		return nil, fmt.Errorf("configuration file %s: %w", file, err)
	}
	known := settingNames(strconv.Quote)
	for _, path := range v.AllKeys() {
		if name := strconv.Quote(path); !slices.Contains(known, name) && !insideMapSetting(path) {
			return nil, fmt.Errorf("configuration file %s: unknown setting %s; %s", file, name, suggest(name, known, strconv.Quote))
		}
	}
	maps, err := readMapSettings(text)
	if err != nil {
		return nil, fmt.Errorf("configuration file %s: %w", file, err)
	}
	return maps, nil
}

// checkOneDocument fails if YAML text has content after its first document, which is the only one that viper reads.
func checkOneDocument(text []byte) error {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for first := true; ; first = false {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case !first && document.Content[0].ShortTag() != "!!null":
			return fmt.Errorf(`line %d: a second YAML document begins; remove the "---" and merge the settings`, document.Line)
		}
	}
}

// parseSettings converts raw values into a validated Config. If a setting is present in both the maps argument and
// v, the value from maps is used.
func parseSettings(v *viper.Viper, maps map[string]*yaml.Node, sources map[string]string) (*Config, error) {
	c := new(Config)
	for _, s := range settings {
		raw := v.Get(s.name)
		value := raw
		if node, ok := maps[s.name]; ok {
			value = node
		}
		source := cmp.Or(sources[s.name], "default")
		if err := s.set(c, value); errors.Is(err, errInvalidValue) {
			return nil, fmt.Errorf("%s: invalid value %s for setting %q; expected %s", source, quoted(raw), s.name, s.allowed)
		} else if err != nil {
			return nil, fmt.Errorf("%s: setting %q: %w", source, s.name, err)
		}
	}
	c.HTTPListenIsDefault, c.PartitionsIsDefault = sources[httpListen] == "", sources["partitions"] == ""
	c.AccessIsDefault = sources["access"] == ""
	if c.AccessIsDefault && c.PasswordFile != "" {
		if err := setAccess(c, passwordRule); err != nil {
			return nil, err
		}
	}
	if sources["labels"] == "" {
		c.Labels = nil
	}
	if len(c.Join) > 0 && sources["node"] == "" {
		return nil, errors.New(`setting "join" requires "node", because each node needs a name of its own, as in --node n2`)
	}
	c.applyLocalDefaults(sources)
	if err := c.validate(); err != nil {
		return nil, err
	}
	return c, nil
}

func quoted(raw any) string {
	if s, ok := raw.(string); ok {
		return fmt.Sprintf("%q", s)
	}
	return fmt.Sprintf("%v", raw)
}

// validate checks the constraints that involve more than one value.
func (c *Config) validate() error {
	if c.RaftGroups > c.Partitions {
		return fmt.Errorf(`setting "raft-groups" (%d) must not exceed the number of partitions (%d)`, c.RaftGroups, c.Partitions)
	}
	if c.Backup.Archive && c.Backup.URL.IsZero() {
		return errors.New(`setting "backup.archive" requires "backup.url"`)
	}
	switch ca, certificate, key, _ := c.TLSFiles(); {
	case (certificate == "") != (key == ""):
		return errors.New(`settings "tls.certificate" and "tls.key" must be set together`)
	case certificate == "" && ca != "":
		return errors.New(`setting "tls.ca" requires "tls.certificate" and "tls.key"`)
	case certificate != "" && ca == "" && c.ClusterAddress() != "":
		return errors.New(`setting "tls.ca" is required if a node of a cluster has a certificate`)
	}
	if len(c.Cluster.Nodes) == 0 {
		return c.validateClusterAddress()
	}
	var names, addresses []string
	for _, n := range c.Cluster.Nodes {
		if slices.Contains(names, string(n.Name)) {
			return fmt.Errorf(`setting "cluster.nodes": node %q is listed twice`, n.Name)
		}
		if slices.Contains(addresses, n.Address) {
			return fmt.Errorf(`setting "cluster.nodes": address %q is listed twice`, n.Address)
		}
		if strings.HasSuffix(n.Address, ":0") {
			return fmt.Errorf(`setting "cluster.nodes": address %q of node %q needs a fixed port`, n.Address, n.Name)
		}
		names, addresses = append(names, string(n.Name)), append(addresses, n.Address)
	}
	if !slices.Contains(names, string(c.Node)) {
		return fmt.Errorf(`setting "node": %q is not listed in "cluster.nodes" (%s)`, c.Node, strings.Join(names, ", "))
	}
	if a := c.Cluster.Advertise; a != "" && a != c.ClusterAddress() {
		return fmt.Errorf(`setting "cluster.advertise": %s is not the address of node %q in "cluster.nodes", %s`, a, c.Node, c.ClusterAddress())
	}
	if slices.Contains(addresses, c.Listen) {
		return fmt.Errorf(`setting "listen": %s is already a cluster port in "cluster.nodes"; choose a different address for clients`, c.Listen)
	}
	return nil
}

// settingNames returns the names of all settings, each converted by spell.
func settingNames(spell func(string) string) []string {
	names := make([]string, len(settings))
	for i, s := range settings {
		names[i] = spell(s.name)
	}
	return names
}

// suggest returns a hint for an unknown setting name. If the setting was renamed, the hint gives the new name.
// Otherwise it gives the most similar known name, or points to the help if no name is similar enough.
//
// The unknown name and the known names use the same notation, such as that of flags or of environment variables. The
// spell function converts a setting's name to that notation.
func suggest(unknown string, known []string, spell func(string) string) string {
	for old, current := range renamed {
		if unknown == spell(old) && slices.Contains(known, spell(current)) {
			return "it was renamed to " + spell(current)
		}
	}
	best, bestDistance := "", len(unknown)/2
	for _, name := range known {
		// Compare with the closest prefix of each name, so that "log" suggests "log.format".
		if _, distance := spelling.Distance(strings.Trim(unknown, `"`), strings.Trim(name, `"`)); distance < bestDistance {
			best, bestDistance = name, distance
		}
	}
	if best == "" {
		return `see "ssmr-server help"`
	}
	return "did you mean " + best + "?"
}
