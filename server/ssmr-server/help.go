package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ssmr/ssmr/configs"
)

// helpWidth is the column at which flag descriptions are wrapped.
const helpWidth = 100

// printHelp prints the help of a command. Unlike cobra's default, it lists flags in sections.
func printHelp(cmd *cobra.Command, _ []string) {
	w := cmd.OutOrStdout()
	cmd.InitDefaultHelpFlag()
	fmt.Fprintf(w, "%s\n\nUsage:\n", description(cmd))
	for _, line := range usageLines(cmd) {
		fmt.Fprintf(w, "  %s\n", line)
	}
	if cmd.Example != "" {
		fmt.Fprintf(w, "\nExamples:\n  %s\n", strings.ReplaceAll(cmd.Example, "\n", "\n  "))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprint(w, "\nCommands:\n")
		for _, sub := range cmd.Commands() {
			if sub.IsAvailableCommand() {
				fmt.Fprintf(w, "  %-*s  %s\n", sub.NamePadding(), sub.Name(), sub.Short)
			}
		}
	}
	for _, section := range flagSections(cmd) {
		fmt.Fprintf(w, "\n%s:\n%s", section.title, section.flags.FlagUsagesWrapped(helpWidth))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "\nRun \"%s COMMAND --help\" for the help of a command.\n", cmd.CommandPath())
	}
}

func description(cmd *cobra.Command) string {
	if cmd.Long == "" {
		return cmd.Short + "."
	}
	return strings.TrimSpace(cmd.Long)
}

// usageLines returns the ways to invoke cmd.
func usageLines(cmd *cobra.Command) (lines []string) {
	if !cmd.HasAvailableSubCommands() || cmd.Flags().Lookup("config") != nil || cmd.Use != cmd.Name() {
		lines = append(lines, cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		lines = append(lines, cmd.CommandPath()+" COMMAND")
	}
	return lines
}

// flagSection is a list of flags under one heading of the help.
type flagSection struct {
	title string
	flags *pflag.FlagSet
}

// flagSections divides the visible flags of cmd by their section annotation. Flags without one
// are listed under "Flags". Sections and flags keep the order of their definition.
func flagSections(cmd *cobra.Command) (sections []flagSection) {
	byTitle := make(map[string]*pflag.FlagSet)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		title := "Flags"
		if section := f.Annotations[configs.SectionAnnotation]; section != nil {
			title = section[0] + " flags"
		}
		if byTitle[title] == nil {
			byTitle[title] = pflag.NewFlagSet(title, pflag.ContinueOnError)
			byTitle[title].SortFlags = false
			sections = append(sections, flagSection{title, byTitle[title]})
		}
		shown := *f
		if f.Value.Type() == "bool" {
			// Hiding the IsBoolFlag method keeps pflag from printing "[=true|false]" after the name.
			shown.Value = struct{ pflag.Value }{f.Value}
		}
		byTitle[title].AddFlag(&shown)
	})
	return sections
}
