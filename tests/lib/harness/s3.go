package harness

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// The credentials that the server of StartS3 accepts. The secret has the characters that need care in a URL.
const (
	S3KeyID  = "SSMRTESTKEYID"
	S3Secret = "top+secret/key"
)

// HasS3 reports whether SeaweedFS is installed, which StartS3 needs.
func HasS3() bool {
	_, err := exec.LookPath("weed")
	return err == nil
}

// StartS3 starts an S3-compatible server that has an empty bucket named "backups", and returns its endpoint. The
// server is stopped when the test ends.
func StartS3(r Reporter) (endpoint string) {
	dir := r.TempDir()
	identities := filepath.Join(dir, "s3.json")
	err := os.WriteFile(identities, fmt.Appendf(nil,
		`{"identities": [{"name": "ssmr", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin", "Read", "Write", "List"]}]}`,
		S3KeyID, S3Secret), 0o600)
	if err != nil {
		r.Fatal(err)
	}
	args := []string{"server", "-dir", dir, "-ip", "127.0.0.1", "-ip.bind", "127.0.0.1", "-s3", "-s3.config", identities,
		"-master.volumeSizeLimitMB", "256", "-volume.max", "64", "-volume.minFreeSpace", "0"}
	flags := []string{"s3.port", "filer.port", "master.port", "volume.port", "s3.port.grpc", "filer.port.grpc", "master.port.grpc", "volume.port.grpc"}
	addresses := FreePorts(r, len(flags))
	for i, flag := range flags {
		_, port, _ := net.SplitHostPort(addresses[i])
		args = append(args, "-"+flag, port)
	}
	var output strings.Builder
	server := exec.Command("weed", args...)
	server.Dir, server.Stdout, server.Stderr = dir, &output, &output
	if err := server.Start(); err != nil {
		r.Fatal(err)
	}
	stop := func() { _ = server.Process.Kill(); _ = server.Wait() }
	r.Cleanup(stop)

	// A bucket is a directory of the filer, which needs no credentials.
	answers := func(method, url string, status int) bool {
		request, _ := http.NewRequest(method, url, nil)
		response, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
		return err == nil && response.Body.Close() == nil && response.StatusCode == status
	}
	// After a new server has assigned space for its first file, it blocks writes for about 15 seconds. That would delay
	// a test's backup until its traffic has ended.
	assigns := func() bool {
		return answers("GET", "http://"+addresses[2]+"/dir/assign?collection=backups", http.StatusOK)
	}
	endpoint, assigned := "http://"+addresses[0], false
	err = poll.Retry(poll.Timeout, func() error {
		if !assigned {
			assigned = answers("GET", endpoint+"/status", http.StatusOK) && assigns()
		} else if assigns() && answers("POST", "http://"+addresses[1]+"/buckets/backups/", http.StatusCreated) {
			return nil
		}
		return errors.New("SeaweedFS did not start")
	})
	if err != nil {
		stop()
		r.Fatalf("%v:\n%s", err, &output)
	}
	return endpoint
}

// S3URL returns the URL, with credentials, of a prefix in the bucket of StartS3.
func S3URL(endpoint, prefix string) string {
	return fmt.Sprintf("s3://backups/%s?AWS_ENDPOINT_URL=%s&AWS_ACCESS_KEY_ID=%s&AWS_SECRET_ACCESS_KEY=%s", prefix, endpoint, S3KeyID, S3Secret)
}
