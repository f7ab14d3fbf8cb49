package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"regexp"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/textfile"
)

const (
	blockCertificate = "CERTIFICATE"
	blockKey         = "PRIVATE KEY"
)

var (
	keyBlocks = []string{blockKey, "RSA PRIVATE KEY", "EC PRIVATE KEY"}
	// keyPairBlocks includes the parameters that OpenSSL writes next to a key. They do not affect its use.
	keyPairBlocks = slices.Concat([]string{blockCertificate, "EC PARAMETERS", "DH PARAMETERS"}, keyBlocks)

	// pemBoundary matches the first and the last line of a block, even if they are misplaced or damaged.
	pemBoundary = regexp.MustCompile(`--(BEGIN|END) `)
)

// readPEM returns the blocks of a file. Unlike pem.Decode, it fails instead of skipping a malformed block. It also fails if a block
// has none of the given types.
func readPEM(path string, types ...string) ([]*pem.Block, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	var blocks []*pem.Block
	for rest := text; pemBoundary.Match(rest); {
		start := len(text) - len(rest) + pemBoundary.FindIndex(rest)[0]
		line := 1 + bytes.Count(text[:start], []byte("\n"))
		block, after := pem.Decode(rest)
		if block == nil || len(pemBoundary.FindAll(rest[:len(rest)-len(after)], 3)) != 2 {
			return nil, fmt.Errorf("%s, line %d: malformed PEM block; it may be truncated, or have an indentation or a byte order mark before a boundary", path, line)
		}
		if !slices.Contains(types, block.Type) {
			return nil, fmt.Errorf("%s, line %d: unsupported PEM block %q; this file may contain %q", path, line, block.Type, types)
		}
		blocks, rest = append(blocks, block), after
	}
	return blocks, nil
}

// ReadCertificates reads a PEM file that holds at least one certificate, and no other blocks.
func ReadCertificates(path string) ([]*x509.Certificate, error) {
	blocks, err := readPEM(path, blockCertificate)
	if err != nil {
		return nil, err
	}
	if len(blocks) == 0 {
		return nil, fmt.Errorf("%s holds no certificate in PEM format", path)
	}
	list := make([]*x509.Certificate, len(blocks))
	for i, block := range blocks {
		if list[i], err = x509.ParseCertificate(block.Bytes); err != nil {
			return nil, fmt.Errorf("%s, certificate %d: %w", path, i+1, err)
		}
	}
	return list, nil
}

// readKeyPair reads a certificate chain and its private key. Either file may also hold blocks of the other.
func readKeyPair(certificateFile, keyFile string) (pair tls.Certificate, err error) {
	var all []byte
	keys := 0
	for _, path := range []string{certificateFile, keyFile} {
		blocks, err := readPEM(path, keyPairBlocks...)
		if err != nil {
			return pair, err
		}
		for _, block := range blocks {
			text := pem.EncodeToMemory(block)
			if bytes.Contains(all, text) {
				continue
			}
			all = append(all, text...)
			if slices.Contains(keyBlocks, block.Type) {
				keys++
			}
		}
	}
	if keys != 1 {
		err = fmt.Errorf("found %d private keys in PEM format, but need one", keys)
	} else {
		pair, err = tls.X509KeyPair(all, all)
	}
	if err != nil {
		return pair, fmt.Errorf("certificate %s with key %s: %w", certificateFile, keyFile, err)
	}
	return pair, nil
}
