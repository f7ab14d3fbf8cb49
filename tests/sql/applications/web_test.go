//go:build integration

package applications

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// node returns the URL of node i. The numbers wrap around, so that they are valid in a cluster of any size.
func (db database) node(i int) string { return db.urls[i%len(db.urls)] }

// startWebServer starts a program that listens on address, and kills it when the test ends. It returns a function
// that reads the program's output so far.
func startWebServer(t *testing.T, address string, cmd *exec.Cmd) (output func() string) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	output = func() string {
		text, err := os.ReadFile(log.Name())
		if err != nil {
			t.Error(err)
		}
		return string(text)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("output of %s:\n%s", cmd, output())
		}
	})
	poll.Until(t, "the server listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return output
}

// fetch sends an HTTP request that must succeed, and returns the response body.
func fetch(t *testing.T, client *http.Client, method, url, contentType, body string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(harness.StepContext(t), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", contentType)
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= 300 {
		t.Fatalf("%s %s %s: %s, %v\n%s", method, url, body, response.Status, err, text)
	}
	return string(text)
}

// jsonResponse is the body of a response in JSON.
type jsonResponse struct {
	t    *testing.T
	text string
}

// get returns the values at a path of keys separated by dots, joined by commas. The path continues in every element
// of an array.
func (r jsonResponse) get(path string) string {
	r.t.Helper()
	var document any
	decoder := json.NewDecoder(strings.NewReader(r.text))
	decoder.UseNumber()
	if err := decoder.Decode(&document); err != nil {
		r.t.Fatalf("%v in\n%s", err, r.text)
	}
	var values []string
	var visit func(value any, path string)
	visit = func(value any, path string) {
		switch value := value.(type) {
		case nil:
		case []any:
			for _, element := range value {
				visit(element, path)
			}
		case map[string]any:
			key, rest, _ := strings.Cut(path, ".")
			visit(value[key], rest)
		default:
			values = append(values, fmt.Sprint(value))
		}
	}
	visit(document, path)
	return strings.Join(values, ",")
}

// expect fails the test unless get(path) returns want.
func (r jsonResponse) expect(path, want string) jsonResponse {
	r.t.Helper()
	if got := r.get(path); got != want {
		r.t.Errorf("%s is %q, want %q in\n%s", path, got, want, r.text)
	}
	return r
}
