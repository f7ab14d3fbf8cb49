package configs

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// Keys of the annotations that AddFlags puts on flags.
const (
	// SectionAnnotation holds the heading under which the help lists the flag.
	SectionAnnotation = "ssmr_section"
	// ChoicesAnnotation holds the valid values of an enumerated flag, for shell completion.
	ChoicesAnnotation = "ssmr_choices"
)

// AddFlags defines --config and one flag for each setting. Parse the flags, then call FromFlags.
func AddFlags(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.String("config", "", "YAML `file` to read settings from")
	for _, section := range sections {
		for _, s := range section.settings {
			f := flags.VarPF(&flagValue{text: s.defaultValue, typeName: s.typeName, once: s.name == "access"}, flagName(s.name), "", s.help)
			f.Annotations = map[string][]string{SectionAnnotation: {section.title}}
			if s.choices != nil {
				f.Usage += ": " + s.allowed
				f.Annotations[ChoicesAnnotation] = s.choices
			}
			if s.typeName == "bool" {
				f.NoOptDefVal = "true"
			}
		}
	}
}

// flagValue stores a flag's text unparsed. FromFlags parses it later, so that an invalid value
// produces the same error whether it comes from a flag, the environment or the file.
type flagValue struct {
	text, typeName string
	once           bool // a repetition is an error, because it would silently discard rules
	set            bool
}

func (v *flagValue) String() string { return v.text }
func (v *flagValue) Type() string   { return v.typeName }

func (v *flagValue) Set(text string) error {
	if v.once && v.set {
		return errors.New("the flag is repeated; separate the rules with semicolons instead")
	}
	v.text, v.set = text, true
	return nil
}

// SuggestFlag appends a hint, such as the most similar known flag, to an "unknown flag" error
// from flags.Parse. It returns other errors unchanged.
func SuggestFlag(flags *pflag.FlagSet, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || unknown.GetSpecifiedShortnames() != "" {
		return err
	}
	var known []string
	flags.VisitAll(func(f *pflag.Flag) { known = append(known, "--"+f.Name) })
	spell := func(name string) string { return "--" + flagName(name) }
	return fmt.Errorf("%w; %s", err, suggest("--"+unknown.GetSpecifiedName(), known, spell))
}

func flagName(setting string) string { return strings.ReplaceAll(setting, ".", "-") }
