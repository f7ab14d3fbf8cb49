package main

import "testing"

func TestSummarize(t *testing.T) {
	got := summarize([]string{
		"# 3 nodes\nread1   16   9.5\nread1   64   100\n",
		"# 3 nodes\nretried\nread1   16  10.5\nread1   64    98\n",
		"# 3 nodes\nread1   16   8.0\nread1   64   103\n",
	})
	const want = `# 3 nodes
read1  16  9.5 (8.0–10.5)
read1  64  100 (98–103)
retried [in 1 of 3 runs]
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
