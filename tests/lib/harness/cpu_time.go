package harness

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
)

// tick is the unit of CPU time in /proc on every Linux platform that Go supports.
const tick = 10 * time.Millisecond

// ProcessorTime returns the total CPU time of the given processes and their descendants, including children that
// have exited. It returns 0 if the time is not available.
func ProcessorTime(pids []int) time.Duration {
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	used, children := map[int]time.Duration{}, map[int][]int{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // the process has exited
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		// Skip the command name, which is in parentheses and may contain any character.
		fields := bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:])
		parent, _ := strconv.Atoi(string(fields[1]))
		children[parent] = append(children[parent], pid)
		for _, field := range fields[11:15] { // utime, stime, cutime, cstime
			n, _ := strconv.Atoi(string(field))
			used[pid] += time.Duration(n) * tick
		}
	}
	var sum time.Duration
	for todo := slices.Clone(pids); len(todo) > 0; {
		pid := todo[0]
		sum += used[pid]
		todo = append(todo[1:], children[pid]...)
	}
	return sum
}

// PostgresPids returns the process IDs of the servers that StartPostgres started. address is the primary's address.
func PostgresPids(r Reporter, address string) []int {
	r.Helper()
	ctx := StepContext(r)
	conn, err := pgx.Connect(ctx, "postgres://postgres@"+address+"/postgres?sslmode=disable")
	if err != nil {
		r.Fatal(err)
	}
	defer conn.Close(ctx)
	var data string
	if err := conn.QueryRow(ctx, "SHOW data_directory").Scan(&data); err != nil {
		r.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(filepath.Dir(data), "*", "postmaster.pid"))
	pids := make([]int, len(files))
	for i, file := range files {
		text, err := os.ReadFile(file)
		if err == nil {
			_, err = fmt.Sscan(string(text), &pids[i])
		}
		if err != nil {
			r.Fatalf("%s: %v", file, err)
		}
	}
	return pids
}
