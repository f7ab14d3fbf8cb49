package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

// The file names of the authority's certificate and key within its directory. A certificate issued for NAME is
// stored in NAME.crt, and its key in NAME.key.
const (
	CACertificate = "ca.crt"
	CAKey         = "ca.key"
)

// clockSkewAllowance is how far a certificate's validity is backdated, to allow for clocks that differ.
const clockSkewAllowance = time.Hour

// Authority is a certificate authority that issues node and client certificates.
type Authority struct {
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// CreateAuthority creates a certificate authority in dir, creating the directory if necessary. The error wraps
// fs.ErrExist if dir already holds an authority.
func CreateAuthority(dir string, until time.Time) (*Authority, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	a := &Authority{dir: dir}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "ssmr certificate authority"}, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	if err := a.issue("ca", template); err != nil {
		return nil, err
	}
	return OpenAuthority(dir)
}

// OpenAuthority opens the certificate authority that is stored in dir.
func OpenAuthority(dir string) (*Authority, error) {
	pair, err := readKeyPair(filepath.Join(dir, CACertificate), filepath.Join(dir, CAKey))
	if err != nil {
		return nil, err
	}
	key, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s is not an ECDSA key", filepath.Join(dir, CAKey))
	}
	return &Authority{dir: dir, cert: pair.Leaf, key: key}, nil
}

// IssueNode issues a node certificate. hosts lists the DNS names and IP addresses by which clients reach the node.
func (a *Authority) IssueNode(node string, hosts []string, until time.Time) error {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: node}, DNSNames: []string{node}, NotAfter: until,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if h != node {
			template.DNSNames = append(template.DNSNames, h)
		}
	}
	return a.issue(node, template)
}

// IssueClient issues a user's client certificate, as client.USER.crt and client.USER.key.
func (a *Authority) IssueClient(user string, until time.Time) error {
	return a.issue("client."+user, &x509.Certificate{
		Subject: pkix.Name{CommonName: user}, NotAfter: until,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
}

// issue generates a key, signs a certificate from the template and writes both files. If the authority has no
// certificate yet, the new one is self-signed.
func (a *Authority) issue(name string, template *x509.Certificate) error {
	if filepath.Base(name) != name || name == "." {
		return fmt.Errorf("%q is not a valid file name", name)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	if template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)); err != nil {
		return err
	}
	template.NotBefore = time.Now().Add(-clockSkewAllowance)
	parent, signer := a.cert, a.key
	if parent == nil {
		parent, signer = template, key
	} else if template.NotAfter.After(parent.NotAfter) {
		template.NotAfter = parent.NotAfter
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		return err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	// Write the key first. If the key file already exists, the operation then fails before it has written anything.
	path := filepath.Join(a.dir, name)
	if err := writeNew(path+".key", blockKey, secret, 0o600); err != nil {
		return err
	}
	return writeNew(path+".crt", blockCertificate, certificate, 0o644)
}

// writeNew writes a PEM file. It fails if the file already exists.
func writeNew(path, kind string, content []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	return errors.Join(pem.Encode(f, &pem.Block{Type: kind, Bytes: content}), f.Close())
}
