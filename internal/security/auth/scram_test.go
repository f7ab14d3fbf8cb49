package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/xdg-go/scram"
)

func certificate(t *testing.T) *x509.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return signedBy(t, key)
}

func signedBy(t *testing.T, key crypto.Signer) *x509.Certificate {
	t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	made, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(made)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSCRAMExchange(t *testing.T) {
	secret, err := NewSecret("pencil")
	if err != nil {
		t.Fatal(err)
	}
	if again, err := NewSecret(secret); err != nil || again != secret {
		t.Errorf("an already hashed secret was hashed again: %v", err)
	}
	if strings.Contains(secret, "pencil") {
		t.Error("the secret contains the password")
	}
	own, other := certificate(t), certificate(t)
	unbindable := signedBy(t, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	for _, tt := range []struct {
		name, secret, password string
		server, client         *x509.Certificate // each side's certificate for channel binding
		valid                  bool
	}{
		{"right", secret, "pencil", nil, nil, true},
		{"wrong", secret, "pen", nil, nil, false},
		{"no stored password", "", "pencil", nil, nil, false},
		{"the password behind the mock secret", "", "", nil, nil, false},
		{"bound", secret, "pencil", own, own, true},
		{"channel binding, wrong password", secret, "pen", own, own, false},
		{"Ed25519", secret, "pencil", unbindable, nil, true},
		{"Ed25519, wrong password", secret, "pen", unbindable, nil, false},
		{"man in the middle", secret, "pencil", own, other, false},
	} {
		x, err := NewExchange("ada", tt.secret, []byte("cluster"), tt.server)
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(x.Mechanisms(), MechanismPlus) != (tt.server == own) {
			t.Errorf("%s: the server offers %q", tt.name, x.Mechanisms())
		}
		client, err := scram.SHA256.NewClient("", tt.password, "")
		if err != nil {
			t.Fatal(err)
		}
		c := client.NewConversation()
		if tt.client != nil {
			binding, err := scram.NewTLSServerEndpointBinding(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{tt.client}})
			if err != nil {
				t.Fatal(err)
			}
			c = client.NewConversationWithChannelBinding(binding)
		}
		message, err := c.Step("")
		for err == nil && !x.conversation.Done() {
			if message, err = x.Step(message); err == nil {
				message, err = c.Step(message)
			}
		}
		if x.Valid() != tt.valid || (err == nil) != tt.valid {
			t.Errorf("%s: %v, %v", tt.name, x.Valid(), err)
		}
	}
}

// An unknown user name gets the same salt on every attempt, as a real user does, so the salt does not reveal
// whether a user exists.
func TestUnknownUserGetsStableSalt(t *testing.T) {
	ask := func(user, cluster string) string {
		x, err := NewExchange(user, "", []byte(cluster), nil)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := x.Step("n,,n=,r=nonce")
		if err != nil {
			t.Fatal(err)
		}
		return answer[strings.Index(answer, ",s="):]
	}
	first, again := ask("eve", "a"), ask("eve", "a")
	if first != again || first == ask("bob", "a") || first == ask("eve", "b") {
		t.Error("an unknown user's salt does not look like a stored salt")
	}
}

func TestVerify(t *testing.T) {
	for _, password := range []string{"pencil", "\u0007 is prohibited by SASLprep"} {
		secret, err := NewSecret(password)
		if err != nil {
			t.Fatal(err)
		}
		if !Verify(secret, password) {
			t.Errorf("%q does not match its secret", password)
		}
		costly := strings.Replace(secret, "$4096:", "$2000000000:", 1)
		for _, wrong := range [][2]string{{secret, "pen"}, {secret, ""}, {secret, secret}, {"", ""}, {password, password}, {costly, password}} {
			if Verify(wrong[0], wrong[1]) {
				t.Errorf("%q matches %q", wrong[1], wrong[0])
			}
		}
	}
}
