// Command repeat runs a benchmark several times, and prints its output once, with the median and the range of each number:
//
//	go run ./tests/bench/repeat -runs 3 go run ./tests/bench -only requests
//
// The output of each run goes to the standard error. The command fails if a run fails.
package main

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

func main() {
	runs := flag.Int("runs", 3, "number of runs; an even number uses the upper median")
	flag.Parse()
	if *runs < 1 || flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: repeat [-runs N] COMMAND [ARGUMENT...]")
		os.Exit(2)
	}
	var outputs []string
	for run := range *runs {
		var output bytes.Buffer
		cmd := exec.Command(flag.Arg(0), flag.Args()[1:]...)
		cmd.Stdout = io.MultiWriter(&output, os.Stderr)
		cmd.Stderr = os.Stderr
		if err := cmd.Run(); err != nil {
			fmt.Fprintf(os.Stderr, "repeat: run %d failed: %v\n", run+1, err)
			os.Exit(1)
		}
		outputs = append(outputs, output.String())
	}
	fmt.Printf("# median (range) of %d runs of: %s\n%s", *runs, strings.Join(flag.Args(), " "), summarize(outputs))
}

var (
	number    = regexp.MustCompile(`\b\d+(\.\d+)?`)
	columnGap = regexp.MustCompile(`\s{2,}`)
)

// lineID identifies a line in the outputs of all runs.
type lineID struct {
	text    string // without the numbers and the spaces, which differ between runs
	earlier int    // the number of earlier lines with that text in the same output
}

// summarize merges the corresponding lines of several outputs. It marks the lines that some outputs lack.
func summarize(outputs []string) string {
	var order []lineID
	versions := make(map[lineID][]string)
	for _, output := range outputs {
		seen := make(map[string]int)
		for line := range strings.Lines(output) {
			text := strings.Join(strings.Fields(number.ReplaceAllString(line, "\x00")), "")
			id := lineID{text, seen[text]}
			seen[text]++
			if versions[id] == nil {
				order = append(order, id)
			}
			versions[id] = append(versions[id], strings.TrimSpace(line))
		}
	}
	var summary strings.Builder
	table := tabwriter.NewWriter(&summary, 0, 0, 2, ' ', 0)
	for _, id := range order {
		line := columnGap.ReplaceAllString(mergeLines(versions[id]), "\t")
		if n := len(versions[id]); n < len(outputs) {
			line += fmt.Sprintf(" [in %d of %d runs]", n, len(outputs))
		}
		fmt.Fprintln(table, line)
	}
	_ = table.Flush() // a strings.Builder does not fail
	return summary.String()
}

// mergeLines combines lines that differ only in their numbers.
func mergeLines(lines []string) string {
	var numbers [][]string // by line
	for _, line := range lines {
		numbers = append(numbers, number.FindAllString(line, -1))
	}
	position := 0
	return number.ReplaceAllStringFunc(lines[0], func(string) string {
		var values []string
		for _, ofLine := range numbers {
			values = append(values, ofLine[position])
		}
		position++
		return medianAndRange(values)
	})
}

// medianAndRange keeps the precision of the values, and omits the range if they are all equal.
func medianAndRange(values []string) string {
	slices.SortFunc(values, func(a, b string) int {
		x, _ := strconv.ParseFloat(a, 64)
		y, _ := strconv.ParseFloat(b, 64)
		return cmp.Compare(x, y)
	})
	low, high := values[0], values[len(values)-1]
	if low == high {
		return low
	}
	return fmt.Sprintf("%s (%s–%s)", values[len(values)/2], low, high)
}
