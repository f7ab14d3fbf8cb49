package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// authority creates a certificate authority, issues certificates for node n1 and client ada, and returns their
// directory.
func authority(t *testing.T) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "certs")
	ca, err := CreateAuthority(dir, time.Now().Add(time.Hour))
	if err == nil {
		err = ca.IssueNode("n1", []string{"db.example.com", "127.0.0.1"}, time.Now().Add(time.Hour))
	}
	if err == nil {
		err = ca.IssueClient("ada", time.Now().Add(time.Hour))
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func files(dir, name string) Files {
	return Files{CA: filepath.Join(dir, CACertificate), Certificate: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key")}
}

func load(t *testing.T, dir, name string) *Reloader {
	t.Helper()
	k, err := Load(files(dir, name), nil)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// handshake performs a TLS handshake and returns the errors of the server and the client.
func handshake(t *testing.T, called, caller *tls.Config) (calledErr, callerErr error) {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", called)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	done := make(chan error, 1)
	go func() {
		conn, err := l.Accept()
		if err == nil {
			defer conn.Close()
			_, err = conn.Write([]byte("x")) // Write completes the handshake first
		}
		done <- err
	}()
	if caller.ServerName == "" {
		caller.ServerName = "whoever"
	}
	conn, callerErr := tls.Dial("tcp", l.Addr().String(), caller)
	if callerErr == nil {
		defer conn.Close()
		_, callerErr = conn.Read(make([]byte, 1)) // the server may still reject the client
	}
	return <-done, callerErr
}

func TestExistingFilesAreNotOverwritten(t *testing.T) {
	dir := authority(t)
	before, _ := os.ReadFile(filepath.Join(dir, CAKey))
	if _, err := CreateAuthority(dir, time.Now().Add(time.Hour)); !errors.Is(err, fs.ErrExist) {
		t.Errorf("creating a second CA: %v", err)
	}
	if after, _ := os.ReadFile(filepath.Join(dir, CAKey)); !bytes.Equal(before, after) {
		t.Error("the CA key was overwritten")
	}
	ca, err := OpenAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"ca", "n1", "../n2", "a/b", ""} {
		if err := ca.IssueNode(name, nil, time.Now().Add(time.Hour)); err == nil {
			t.Errorf("a certificate was created for node %q", name)
		}
	}
	for _, f := range []string{CAKey, "n1.key", "client.ada.key"} {
		if info, err := os.Stat(filepath.Join(dir, f)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", f, info.Mode(), err)
		}
	}
}

func TestPeersNeedNodeCertificateFromSameCA(t *testing.T) {
	dir, other := authority(t), authority(t)
	for _, tt := range []struct {
		name           string
		called, caller *Reloader
		ok             bool
	}{
		{"nodes", load(t, dir, "n1"), load(t, dir, "n1"), true},
		{"a user certificate as client", load(t, dir, "n1"), load(t, dir, "client.ada"), false},
		{"a user certificate as server", load(t, dir, "client.ada"), load(t, dir, "n1"), false},
		{"a client from another CA", load(t, dir, "n1"), load(t, other, "n1"), false},
	} {
		called, caller := handshake(t, tt.called.PeerConfig(), tt.caller.PeerConfig())
		if ok := called == nil && caller == nil; ok != tt.ok {
			t.Errorf("%s: %v, %v", tt.name, called, caller)
		}
	}
	without, err := Load(Files{Certificate: files(dir, "n1").Certificate, Key: files(dir, "n1").Key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if called, _ := handshake(t, without.PeerConfig(), load(t, dir, "n1").PeerConfig()); called == nil {
		t.Error("an endpoint without a CA accepted a caller")
	}
}

func TestClientTLS(t *testing.T) {
	dir := authority(t)
	node, ada := load(t, dir, "n1"), load(t, dir, "client.ada")
	for _, tt := range []struct {
		host string
		ok   bool
	}{{"db.example.com", true}, {"127.0.0.1", true}, {"n1", true}, {"elsewhere.example.com", false}} {
		_, err := handshake(t, node.ServerConfig(tls.VerifyClientCertIfGiven), &tls.Config{RootCAs: ada.active.roots, ServerName: tt.host})
		if (err == nil) != tt.ok {
			t.Errorf("host %s: %v", tt.host, err)
		}
	}
	strange := load(t, authority(t), "client.ada")
	config := &tls.Config{RootCAs: ada.active.roots, ServerName: "n1", Certificates: []tls.Certificate{strange.active.own}}
	if err, _ := handshake(t, node.ServerConfig(tls.VerifyClientCertIfGiven), config); err == nil {
		t.Error("a client certificate from another CA was accepted")
	}
}

func TestRenewedCertificateIsReloaded(t *testing.T) {
	dir := authority(t)
	var log bytes.Buffer
	k, err := Load(files(dir, "n1"), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), "expires soon") {
		t.Errorf("no warning about a certificate that expires within an hour: %s", &log)
	}
	was := k.current().own.Leaf.SerialNumber
	later := time.Now().Add(time.Minute)
	replace := func(name string, text []byte) {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, text, 0o600), os.Chtimes(path, later, later)); err != nil {
			t.Fatal(err)
		}
		k.lastCheck = time.Time{}
	}
	replace("n1.crt", []byte("half a file"))
	if k.current().own.Leaf.SerialNumber != was || !strings.Contains(log.String(), "could not reload certificate") {
		t.Errorf("a broken file: %s", &log)
	}
	fresh := authority(t)
	later = later.Add(time.Minute)
	for _, name := range []string{"n1.key", "n1.crt"} {
		text, err := os.ReadFile(filepath.Join(fresh, name))
		if err != nil {
			t.Fatal(err)
		}
		replace(name, text)
	}
	if k.current().own.Leaf.SerialNumber == was {
		t.Error("the renewed certificate was not reloaded")
	}
}

func TestExpiryIsLoggedWithoutConnections(t *testing.T) {
	synctest.Test(t, testExpiryIsLoggedWithoutConnections)
}

func testExpiryIsLoggedWithoutConnections(t *testing.T) {
	const day = 24 * time.Hour
	dir, expiry := filepath.Join(t.TempDir(), "certs"), time.Now().Add(40*day)
	ca, err := CreateAuthority(dir, expiry)
	if err == nil {
		err = ca.IssueNode("n1", nil, expiry)
	}
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	k, err := Load(files(dir, "n1"), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct {
		until         time.Duration // relative to the expiry
		soon, expired int
	}{{-31 * day, 0, 0}, {-time.Minute, 30, 0}, {time.Hour, 0, 1}, {2*day + time.Hour, 0, 2}} {
		ctx, cancel := context.WithDeadline(t.Context(), expiry.Add(want.until))
		k.Watch(ctx)
		cancel()
		if strings.Count(log.String(), "expires soon") != want.soon || strings.Count(log.String(), "has expired") != want.expired {
			t.Errorf("until %s: want %d warnings and %d errors, got:\n%s", want.until, want.soon, want.expired, &log)
		}
		log.Reset()
	}
}
