package main

import (
	"bufio"
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// clock skews the wall clock of another process. It replaces clock_gettime in the process's private copy of the
// kernel's vDSO with code that makes the system call and adds an offset to CLOCK_REALTIME. The monotonic clock is
// unaffected, just as when an operator or NTP sets the time.
type clock struct {
	pid int
	at  int64 // address of the offset, which is in seconds
}

// fakeClock is the machine code that replaces clock_gettime. It makes system call 228 and adds the offset if the
// first argument is CLOCK_REALTIME (0).
var fakeClock = []byte{
	0xb8, 0xe4, 0x00, 0x00, 0x00, // mov eax, 228
	0x0f, 0x05, // syscall
	0x85, 0xff, // test edi, edi
	0x75, 0x0a, // jne +10
	0x48, 0x8b, 0x0d, 0x0e, 0x00, 0x00, 0x00, // mov rcx, [rip+14]
	0x48, 0x01, 0x0e, // add [rsi], rcx
	0xc3,                         // ret
	0x0f, 0x1f, 0x40, 0x00, 0x90, // padding to 32 bytes
	0x0f, 0x1f, 0x40, 0x00, 0x90,
	0, 0, 0, 0, 0, 0, 0, 0, // the offset
}

const offsetOfClock = 32

// newClock patches the clock of a newly started process.
func newClock(pid int) (*clock, error) {
	from, to, err := vdso(pid)
	for range 100 { // the vDSO is mapped shortly after the process starts
		if err == nil {
			break
		}
		time.Sleep(time.Millisecond)
		from, to, err = vdso(pid)
	}
	if err != nil {
		return nil, err
	}
	c := &clock{pid: pid}
	image := make([]byte, to-from)
	if err := c.access(func(f *os.File) error { _, err := f.ReadAt(image, from); return err }); err != nil {
		return nil, err
	}
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return nil, err
	}
	symbols, err := file.DynamicSymbols()
	if err != nil {
		return nil, err
	}
	for _, s := range symbols {
		if s.Name != "__vdso_clock_gettime" || s.Size < uint64(len(fakeClock)) {
			continue
		}
		start := from + int64(s.Value)
		aligned := (start + 15) &^ 15
		if aligned != start {
			return nil, fmt.Errorf("clock_gettime is at the unaligned address %#x", start)
		}
		c.at = start + offsetOfClock
		return c, whileStopped(pid, start, start+int64(s.Size), func() error { return c.write(start, fakeClock) })
	}
	return nil, fmt.Errorf("the vDSO has no clock_gettime")
}

// set skews the clock by offset. It patches the process again if the process has executed a new program image, as a
// node does when it finds damage.
func (c *clock) set(offset time.Duration) error {
	if c.writeOffset(offset) == nil {
		return nil
	}
	patched, err := newClock(c.pid)
	if err != nil {
		return err
	}
	*c = *patched
	return c.writeOffset(offset)
}

// writeOffset fails unless the process still has the patch. The open file refers to one address space, so the check
// also holds for the write.
func (c *clock) writeOffset(offset time.Duration) error {
	return c.access(func(f *os.File) error {
		code := make([]byte, offsetOfClock)
		if _, err := f.ReadAt(code, c.at-offsetOfClock); err != nil || !bytes.HasPrefix(fakeClock, code) {
			return fmt.Errorf("process %d has lost the patch of its clock", c.pid)
		}
		_, err := f.WriteAt(binary.LittleEndian.AppendUint64(nil, uint64(int64(offset/time.Second))), c.at)
		return err
	})
}

func (c *clock) write(at int64, b []byte) error {
	return c.access(func(f *os.File) error { _, err := f.WriteAt(b, at); return err })
}

func (c *clock) access(f func(*os.File) error) error {
	file, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", c.pid), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	return f(file)
}

// vdso returns the address range of a process's vDSO.
func vdso(pid int) (from, to int64, err error) {
	f, err := os.Open(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		if strings.HasSuffix(s.Text(), "[vdso]") {
			_, err := fmt.Sscanf(s.Text(), "%x-%x", &from, &to)
			return from, to, err
		}
	}
	return 0, 0, fmt.Errorf("process %d has no vDSO", pid)
}

// whileStopped stops the process at a moment when none of its threads is executing in the address range [from, to).
// It then runs the callback and resumes the process.
func whileStopped(pid int, from, to int64, do func() error) error {
	for range 100 {
		if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
			return err
		}
		safe := stoppedOutside(pid, from, to)
		var err error
		if safe {
			err = do()
		}
		_ = syscall.Kill(pid, syscall.SIGCONT)
		if safe {
			return err
		}
		time.Sleep(time.Millisecond)
	}
	return fmt.Errorf("could not stop process %d outside of clock_gettime", pid)
}

// stoppedOutside reports whether all threads of a process are stopped outside the address range [from, to). For a
// thread that is not running, /proc/pid/task/tid/syscall ends with the stack pointer and the program counter.
func stoppedOutside(pid int, from, to int64) bool {
	for range 100 {
		tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/syscall", pid))
		running := len(tasks) == 0
		for _, task := range tasks {
			text, err := os.ReadFile(task)
			fields := strings.Fields(string(text))
			if err != nil || len(fields) < 3 {
				running = true // the file contains only "running"
				break
			}
			var at int64
			if _, err := fmt.Sscanf(fields[len(fields)-1], "0x%x", &at); err != nil || at >= from && at < to {
				return false
			}
		}
		if !running {
			return true
		}
		time.Sleep(100 * time.Microsecond)
	}
	return false
}
