package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// enableProfiles prepares nodes that have not started yet for startProfiles.
func enableProfiles(r *reporter, o options, nodes []*harness.Node) {
	for _, n := range nodes {
		if o.profileDir != "" {
			n.Configure("--debug-listen", harness.FreePorts(r, 1)[0])
		}
	}
}

// startProfiles takes a CPU profile of each node for the duration of one measurement, if the options ask for profiles.
func startProfiles(o options, nodes []*harness.Node, prefix string) (await func() error) {
	var running sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, n := range nodes {
		if o.profileDir != "" {
			running.Go(func() { errs[i] = saveProfile(o, n, prefix) })
		}
	}
	return func() error {
		running.Wait()
		return errors.Join(errs...)
	}
}

func saveProfile(o options, n *harness.Node, prefix string) error {
	response, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", n.Argument("--debug-listen"), max(1, int(o.time.Seconds()))))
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
	return os.WriteFile(filepath.Join(o.profileDir, prefix+"."+n.Name+".pprof"), profile, 0o644)
}
