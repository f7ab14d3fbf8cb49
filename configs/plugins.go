package configs

import (
	"encoding/hex"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// mapSettings lists the settings whose values are maps with user-defined, case-sensitive keys.
var mapSettings = []string{"labels", "plugins.sha256", "plugins.options"}

// insideMapSetting reports whether a dotted YAML path points into the value of a map setting.
func insideMapSetting(path string) bool {
	return slices.ContainsFunc(mapSettings, func(key string) bool { return strings.HasPrefix(path, key+".") })
}

// readMapSettings extracts the map settings from a YAML file. They bypass viper, which converts
// map keys to lower case and splits them at dots.
func readMapSettings(text []byte) (map[string]*yaml.Node, error) {
	var file map[string]yaml.Node
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	out := make(map[string]*yaml.Node)
	for _, key := range mapSettings {
		outer, inner, nested := strings.Cut(key, ".")
		if node, ok := file[outer]; ok && !nested {
			out[key] = &node
			continue
		}
		var section map[string]yaml.Node
		if node, ok := file[outer]; !ok || node.Decode(&section) != nil {
			continue
		}
		if node, ok := section[inner]; ok {
			out[key] = &node
		}
	}
	return out, nil
}

// decodeMap decodes the value of a map setting from a YAML node or from YAML text.
func decodeMap(dst, raw any) error {
	var err error
	switch v := raw.(type) {
	case *yaml.Node:
		err = v.Decode(dst)
	case string:
		err = yaml.Unmarshal([]byte(v), dst)
	default:
		return errInvalidValue
	}
	if err != nil {
		return errInvalidValue
	}
	return nil
}

func setChecksums(c *Config, raw any) error {
	sums := make(map[string]string)
	if err := decodeMap(&sums, raw); err != nil {
		return err
	}
	for program, sum := range sums {
		if b, err := hex.DecodeString(sum); err != nil || len(b) != 32 || program != filepath.Base(program) {
			return errInvalidValue
		}
		sums[program] = strings.ToLower(sum)
	}
	c.Plugins.SHA256 = sums
	return nil
}

func setPolicyOptions(c *Config, raw any) error {
	c.Plugins.Options = make(map[string]map[string]string)
	return decodeMap(&c.Plugins.Options, raw)
}

func setEnvNames(c *Config, raw any) error {
	names := []string{}
	switch v := raw.(type) {
	case nil:
	case string:
		for name := range strings.SplitSeq(v, ",") {
			if v != "" {
				names = append(names, strings.TrimSpace(name))
			}
		}
	case []any:
		for _, item := range v {
			name, ok := item.(string)
			if !ok {
				return errInvalidValue
			}
			names = append(names, name)
		}
	default:
		return errInvalidValue
	}
	if slices.ContainsFunc(names, func(name string) bool { return name == "" || strings.ContainsAny(name, "= \x00") }) {
		return errInvalidValue
	}
	c.Plugins.Env = names
	return nil
}

func setPluginsStart(c *Config, raw any) error {
	var when string
	err := setChoice(&when, raw, "boot", "use")
	c.Plugins.StartOnUse = when == "use"
	return err
}

func formatPluginsStart(c *Config) string {
	if c.Plugins.StartOnUse {
		return "use"
	}
	return "boot"
}

// jsonText formats a list or a map as JSON, which is also valid YAML.
func jsonText(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // lists and maps of strings always marshal
	}
	return string(b)
}
