package certs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeText(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "edited.pem")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestNoAuthorityIsSkipped(t *testing.T) {
	a, b := readText(t, files(authority(t), "n1").CA), readText(t, files(authority(t), "n1").CA)
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(a + b)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ text, failure string }{
		"byte order mark":       {"\ufeff" + a + b, ""},
		"UTF-16":                {wide, ""},
		"CRLF":                  {strings.ReplaceAll(a+b, "\n", "\r\n"), ""},
		"comments":              {"# first\n" + a + "subject=second\n" + b + "the end", ""},
		"mark in the middle":    {a + "\ufeff" + b, "malformed"},
		"no newline in between": {strings.TrimSpace(a) + b, "line 1: malformed"},
		"indented":              {"\n " + a + b, "line 2: malformed"},
		"invalid base64":        {strings.Replace(a, "\nM", "\n!", 1) + b, "line 1: malformed"},
		"truncated":             {a + b[:200], "malformed"},
		"first line missing":    {a[30:] + b, "malformed"},
		"other type":            {a + strings.ReplaceAll(b, "CERTIFICATE", "X509 CRL"), `"X509 CRL"`},
		"empty":                 {"", "no certificate"},
	} {
		path := writeText(t, c.text)
		list, err := ReadCertificates(path)
		if c.failure == "" && len(list) != 2 {
			t.Errorf("%s: got %d certificates and %v, want 2", name, len(list), err)
		}
		if c.failure != "" && (err == nil || !strings.Contains(err.Error(), c.failure) || !strings.Contains(err.Error(), path)) {
			t.Errorf("%s: got %v, want an error with the file and %q", name, err, c.failure)
		}
	}
}

func TestKeyPairFiles(t *testing.T) {
	dir := authority(t)
	own, key, ca := readText(t, files(dir, "n1").Certificate), readText(t, files(dir, "n1").Key), readText(t, files(dir, "n1").CA)
	for name, c := range map[string]struct{ certificate, key, failure string }{
		"byte order marks": {"\ufeff" + own + ca, "\ufeff" + key, ""},
		"one bundle":       {key + own + ca, key + own + ca, ""},
		"damaged chain":    {own + " " + ca, key, "malformed"},
		"two keys":         {own, key + readText(t, files(dir, "ca").Key), "2 private keys"},
		"encrypted key":    {own, strings.ReplaceAll(key, "PRIVATE", "ENCRYPTED PRIVATE"), "ENCRYPTED PRIVATE KEY"},
	} {
		pair, err := readKeyPair(writeText(t, c.certificate), writeText(t, c.key))
		if c.failure == "" && len(pair.Certificate) != 2 {
			t.Errorf("%s: got a chain of %d and %v, want 2", name, len(pair.Certificate), err)
		}
		if c.failure != "" && (err == nil || !strings.Contains(err.Error(), c.failure)) {
			t.Errorf("%s: got %v, want %q", name, err, c.failure)
		}
	}
}
