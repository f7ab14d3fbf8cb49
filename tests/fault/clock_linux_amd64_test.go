//go:build cluster

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestMain acts as the child process of TestClocksJump if FAULT_TEST_CLOCK is set. The child prints its wall clock
// time for each byte of input. After the byte x, it executes itself again, and that image prints the time.
func TestMain(m *testing.M) {
	if mode := os.Getenv("FAULT_TEST_CLOCK"); mode != "" {
		if mode == "again" {
			fmt.Println(time.Now().Unix())
		}
		for line := make([]byte, 1); ; {
			if _, err := os.Stdin.Read(line); err != nil {
				os.Exit(0)
			}
			if line[0] == 'x' {
				panic(syscall.Exec(os.Args[0], os.Args, []string{"FAULT_TEST_CLOCK=again"}))
			}
			fmt.Println(time.Now().Unix())
		}
	}
	os.Exit(m.Run())
}

// TestClocksJump checks that the wall clock of another process can be shifted and restored, also after an exec.
func TestClocksJump(t *testing.T) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "FAULT_TEST_CLOCK=1")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer in.Close()
	offset := func(input string) time.Duration {
		t.Helper()
		buf := make([]byte, 64)
		if _, err := in.Write([]byte(input)); err != nil {
			t.Fatal(err)
		}
		n, err := out.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		at, err := strconv.ParseInt(strings.TrimSpace(string(buf[:n])), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return time.Duration(at-time.Now().Unix()) * time.Second
	}
	c, err := newClock(cmd.Process.Pid)
	if err != nil {
		t.Skip(err)
	}
	for i, want := range []time.Duration{0, time.Hour, -24 * time.Hour, 0} {
		if i == 2 {
			offset("x")
		}
		if err := c.set(want); err != nil {
			t.Fatal(err)
		}
		if got := offset("\n"); got < want-2*time.Second || got > want+2*time.Second {
			t.Errorf("the clock is wrong by %s, want %s", got, want)
		}
	}
}
