package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// reloadCheckInterval is the minimum time between checks for changed files. A certificate that expires within
// expiryWarningPeriod causes one warning per expiryWarningInterval. watchInterval is the time between the checks of Watch.
const (
	watchInterval         = 10 * time.Minute
	reloadCheckInterval   = time.Second
	expiryWarningInterval = 24 * time.Hour
	expiryWarningPeriod   = 30 * 24 * time.Hour
)

// Files holds the paths of the PEM files that a Reloader reads.
type Files struct {
	// CA holds the authorities that must have signed the certificates of peers. If it is empty, peers are not asked
	// for certificates.
	CA string
	// Certificate holds this side's certificate, followed by any intermediate certificates. Key holds its private
	// key.
	Certificate, Key string
}

// Reloader provides TLS configurations from certificate files, and reloads the files when they change. It is safe
// for concurrent use.
type Reloader struct {
	files Files
	log   *slog.Logger

	mu                sync.Mutex // guards the fields below
	active            *certBundle
	lastCheck         time.Time // when the files were last checked for changes
	failedFingerprint string    // of the files that last failed to load, to log the error only once
	lastWarning       time.Time // when the expiry was last logged
}

// certBundle is the parsed content of the certificate files.
type certBundle struct {
	own         tls.Certificate
	roots       *x509.CertPool
	rootsExpiry time.Time // when the last of the roots expires
	fingerprint string    // Files.fingerprint at the time of loading
}

// Load reads the certificate files and returns a Reloader for them. A nil logger discards log output.
func Load(files Files, logger *slog.Logger) (*Reloader, error) {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	k := &Reloader{files: files, log: logger}
	now, err := k.read()
	if err != nil {
		return nil, err
	}
	k.active = now
	k.warnIfExpiring()
	return k, nil
}

func (f Files) list() []string {
	list := []string{f.Certificate, f.Key}
	if f.CA != "" {
		list = append(list, f.CA)
	}
	return list
}

// fingerprint returns a string built from the files' sizes and modification times, for detecting changes.
func (f Files) fingerprint() (string, error) {
	state := ""
	for _, name := range f.list() {
		info, err := os.Stat(name)
		if err != nil {
			return "", err
		}
		state += fmt.Sprint(info.ModTime().UnixNano(), " ", info.Size(), "; ")
	}
	return state, nil
}

func (k *Reloader) read() (*certBundle, error) {
	l := &certBundle{}
	var err error
	if l.fingerprint, err = k.files.fingerprint(); err != nil {
		return nil, err
	}
	if l.own, err = readKeyPair(k.files.Certificate, k.files.Key); err != nil {
		return nil, err
	}
	if k.files.CA == "" {
		return l, nil
	}
	roots, err := ReadCertificates(k.files.CA)
	if err != nil {
		return nil, err
	}
	l.roots = x509.NewCertPool()
	for _, c := range roots {
		l.roots.AddCert(c)
		if c.NotAfter.After(l.rootsExpiry) {
			l.rootsExpiry = c.NotAfter
		}
	}
	return l, nil
}

// current returns the active certificates, after reloading them if the files have changed. If the changed files
// cannot be loaded, it logs the error and keeps the previous certificates.
func (k *Reloader) current() *certBundle {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.lastCheck) < reloadCheckInterval {
		return k.active
	}
	k.lastCheck = time.Now()
	if state, err := k.files.fingerprint(); err == nil && state != k.active.fingerprint {
		if now, err := k.read(); err == nil {
			k.active, k.lastWarning = now, time.Time{}
			k.log.Info("reloaded certificate", "file", k.files.Certificate, "until", now.own.Leaf.NotAfter)
		} else if state != k.failedFingerprint { // log once but keep retrying: the update may be incomplete
			k.failedFingerprint = state
			k.log.Error("could not reload certificate; keeping the previous one", "error", err)
		}
	}
	k.warnIfExpiring()
	return k.active
}

// Watch checks the files and their expiry until ctx ends. Otherwise only new connections would cause a check, and the
// connections between nodes can outlast a certificate.
func (k *Reloader) Watch(ctx context.Context) {
	for backoff.Sleep(ctx, watchInterval) {
		k.current()
	}
}

// warnIfExpiring logs a warning if the certificate expires soon, and an error if it has expired. k.mu must be held, unless
// k is not shared yet.
func (k *Reloader) warnIfExpiring() {
	file, until := k.files.Certificate, k.active.own.Leaf.NotAfter
	now := time.Now()
	due := now.Sub(k.lastWarning) > expiryWarningInterval
	switch {
	case now.After(until) && (due || !k.lastWarning.After(until)):
		k.lastWarning = now
		k.log.Error("certificate has expired; new connections fail until it is renewed", "file", file, "until", until)
	case due && until.Sub(now) < expiryWarningPeriod:
		k.lastWarning = now
		k.log.Warn("certificate expires soon", "file", file, "until", until)
	}
}

// Expiry returns when the certificate expires, and when the last of the authorities does. The CA file may still contain
// an older authority after a rotation. authority is zero if there is no CA file.
func (k *Reloader) Expiry() (own, authority time.Time) {
	now := k.current()
	return now.own.Leaf.NotAfter, now.rootsExpiry
}

// ServerConfig returns the server-side TLS configuration for a new connection. If a CA is configured, the argument
// determines whether client certificates are requested and verified.
func (k *Reloader) ServerConfig(clients tls.ClientAuthType) *tls.Config {
	now := k.current()
	c := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{now.own}}
	if now.roots != nil {
		c.ClientCAs, c.ClientAuth = now.roots, clients
	}
	return c
}

// PeerConfig returns the TLS configuration for either end of a new connection between nodes. Both ends must present
// a certificate from the same CA that is valid for both server and client authentication, which excludes user
// certificates. The caller must still check the peer's identity in PeerCertificates.
func (k *Reloader) PeerConfig() *tls.Config {
	now := k.current()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{now.own}, SessionTicketsDisabled: true,
		ClientAuth: tls.RequireAnyClientCert,
		// The default verification would require a host name. verifyPeer checks the chain and the key usages
		// instead.
		InsecureSkipVerify: true,
		VerifyConnection:   now.verifyPeer,
	}
}

func (l *certBundle) verifyPeer(s tls.ConnectionState) error {
	if l.roots == nil || len(s.PeerCertificates) == 0 {
		return errors.New("peer presented no certificate, or no CA is configured to verify it")
	}
	between := x509.NewCertPool()
	for _, c := range s.PeerCertificates[1:] {
		between.AddCert(c)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
			Roots: l.roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{usage},
		})
		if err != nil {
			return err
		}
	}
	return nil
}
