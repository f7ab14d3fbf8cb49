package verify

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	killSignal = syscall.SIGKILL
	stopSignal = syscall.SIGSTOP
)

// processTimeout limits how long a check waits for the plugin to restart or exit.
const processTimeout = 10 * time.Second

// checkRestart sends the plugin a signal and waits for a restarted process to respond.
func (t *verifier) checkRestart(ctx context.Context, s syscall.Signal) (string, error) {
	pid := t.plugin.Status().PID
	if pid == 0 {
		return "", errors.New("plugin is not running")
	}
	if err := syscall.Kill(pid, s); err != nil {
		return "", err
	}
	began := time.Now()
	for {
		if now := t.plugin.Status().PID; now != 0 && now != pid {
			if _, err := t.placeBatch(ctx, sampleBatch(t.cfg.Table, 1)); !errors.Is(err, host.ErrUnavailable) && !errors.Is(err, host.ErrTimeout) {
				return fmt.Sprintf("in %s", time.Since(began).Round(time.Millisecond)), nil
			}
		}
		if time.Since(began) > processTimeout || ctx.Err() != nil {
			return "", errors.New("plugin did not recover")
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// checkExitsWithServer starts the plugin as a server would, closes its standard input and waits for it to exit. On
// platforms without a parent-death signal, this is the only way for a plugin to notice that the server died.
func (t *verifier) checkExitsWithServer(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, processTimeout)
	defer cancel()
	path, err := filepath.Abs(t.cfg.Program)
	if err != nil {
		return "", err
	}
	sockets, err := os.MkdirTemp("", "ssmr-verify-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(sockets)
	cmd := exec.CommandContext(ctx, path)
	cmd.Env = []string{
		placement.Handshake.MagicCookieKey + "=" + placement.Handshake.MagicCookieValue,
		"PLUGIN_PROTOCOL_VERSIONS=1", "PLUGIN_UNIX_SOCKET_DIR=" + sockets,
	}
	for _, name := range t.cfg.Env {
		cmd.Env = append(cmd.Env, name+"="+os.Getenv(name))
	}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	began := time.Now()
	_ = stdin.Close()
	_ = cmd.Wait()
	if ctx.Err() != nil {
		return "", errors.New("plugin keeps running after its standard input is closed")
	}
	return fmt.Sprintf("%s after standard input was closed", time.Since(began).Round(time.Millisecond)), nil
}
