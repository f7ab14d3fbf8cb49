package harness

import (
	"os"
	"strings"
)

// CodeBlocks returns the code blocks of a Markdown file in the given language. There must be at least one.
func CodeBlocks(t Reporter, file, language string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, part := range strings.Split(string(text), "```"+language+"\n")[1:] {
		block, _, ok := strings.Cut(part, "```")
		if !ok {
			t.Fatalf("a code block of %s is not terminated", language)
		}
		out = append(out, block)
	}
	if len(out) == 0 {
		t.Fatalf("%s has no block of %s", file, language)
	}
	return out
}
