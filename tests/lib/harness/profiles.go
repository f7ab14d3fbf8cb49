package harness

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// StartProfiles saves a CPU profile of each node as dir/prefix.NODE.pprof. It does nothing if dir is empty. The nodes need the flag
// --debug-listen.
func StartProfiles(nodes []*Node, dir, prefix string, length time.Duration) (await func() error) {
	var running sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, n := range nodes {
		if dir != "" {
			running.Go(func() { errs[i] = n.saveProfile(filepath.Join(dir, prefix+"."+n.Name+".pprof"), length) })
		}
	}
	return func() error {
		running.Wait()
		return errors.Join(errs...)
	}
}

func (n *Node) saveProfile(path string, length time.Duration) error {
	response, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", n.Argument("--debug-listen"), max(1, int(length.Seconds()))))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	profile, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("could not profile %s: %s", n.Name, profile)
	}
	return os.WriteFile(path, profile, 0o644)
}
