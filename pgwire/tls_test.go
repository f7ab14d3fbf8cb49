package pgwire

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/security/certs"
)

// certified returns a server certificate, and a pool that trusts its certificate authority.
func certified(t *testing.T) (*certs.Reloader, *x509.CertPool) {
	t.Helper()
	dir, until := t.TempDir(), time.Now().Add(time.Hour)
	ca, err := certs.CreateAuthority(dir, until)
	if err == nil {
		err = ca.IssueNode("n1", []string{"127.0.0.1"}, until)
	}
	if err != nil {
		t.Fatal(err)
	}
	files := certs.Files{CA: filepath.Join(dir, "ca.crt"), Certificate: filepath.Join(dir, "n1.crt"), Key: filepath.Join(dir, "n1.key")}
	keeper, err := certs.Load(files, nil)
	if err != nil {
		t.Fatal(err)
	}
	return keeper, keeper.ServerConfig(tls.VerifyClientCertIfGiven).ClientCAs
}

func TestTLS(t *testing.T) {
	keeper, roots := certified(t)
	_, _, addr := start(t, Config{TLS: func() *tls.Config { return keeper.ServerConfig(tls.VerifyClientCertIfGiven) }})
	for _, tt := range []struct {
		name      string
		asks      bool // sends an SSLRequest before the TLS handshake
		protocols []string
		ok        bool
	}{
		{"requested", true, nil, true},
		{"requested, with ALPN", true, []string{"postgresql"}, true},
		{"at once", false, []string{"postgresql"}, true},
		{"direct, with another ALPN protocol", false, []string{"h2"}, false},
		{"direct, without ALPN", false, nil, false},
	} {
		raw, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		_ = raw.SetDeadline(time.Now().Add(60 * time.Second))
		if tt.asks {
			answer := make([]byte, 1)
			if _, err = raw.Write(packet(codeTLS, "")); err == nil {
				_, err = io.ReadFull(raw, answer)
			}
			if err != nil || answer[0] != 'S' {
				t.Fatalf("%s: %q, %v", tt.name, answer, err)
			}
		}
		c := tls.Client(raw, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", NextProtos: tt.protocols})
		greeting := make([]byte, 1)
		_, err = c.Write(packet(3<<16, "user\x00me\x00\x00"))
		if err == nil {
			_, err = io.ReadFull(c, greeting)
		}
		if ok := err == nil && greeting[0] == 'R'; ok != tt.ok {
			t.Errorf("%s: %q, %v", tt.name, greeting, err)
		}
	}
}
