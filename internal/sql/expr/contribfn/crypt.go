package contribfn

import (
	"encoding/base64"
	"strconv"
	"strings"

	"golang.org/x/crypto/blowfish" // deprecated, but bcrypt is defined in terms of Blowfish

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// bcryptText is bcrypt's base64 encoding. This file implements pgcrypto's crypt and gen_salt for bcrypt (Provos and
// Mazières, 1999), the only one of their algorithms that is still secure. It cannot use x/crypto/bcrypt, which
// does not accept a salt and cannot be interrupted.

var bcryptText = base64.NewEncoding("./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789").WithPadding(base64.NoPadding)

const (
	bcryptHead = "$2a$"
	// bcryptSalt is the combined length of the "$2a$06$" prefix and the salt.
	bcryptSalt    = 29
	minBcryptCost = 4
	maxBcryptCost = 31
	// bcryptRound is the approximate cost of one round in Env.Spend's units.
	bcryptRound = 50_000
)

func genSalt(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	switch a[0].Text() {
	case "bf":
	case "md5", "des", "xdes":
		return datum.Null, pgerror.NotSupported("gen_salt('%s')", a[0].Text()).WithHint("Use gen_salt('bf'), which is more secure.")
	default:
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "gen_salt: Unknown salt algorithm")
	}
	log := int64(6)
	if len(a) > 1 && a[1].Int() != 0 {
		log = a[1].Int()
	}
	if log < minBcryptCost || log > maxBcryptCost {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "gen_salt: Incorrect number of rounds")
	}
	x, y := env.Rand.UUID(), env.Rand.UUID()
	salt := append(x[:6:6], append(y[:6:6], x[10:14]...)...)
	digits := strconv.FormatInt(log, 10)
	if log < 10 {
		digits = "0" + digits
	}
	return datum.NewText(bcryptHead + digits + "$" + bcryptText.EncodeToString(salt)), nil
}

func crypt(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	setting := a[1].Text()
	if strings.HasPrefix(setting, "$1$") || strings.HasPrefix(setting, "_") {
		return datum.Null, pgerror.NotSupported("crypt with an algorithm other than bcrypt")
	}
	invalid := pgerror.New(pgerror.InvalidParameterValue, "invalid salt")
	if !strings.HasPrefix(setting, bcryptHead) || len(setting) < bcryptSalt || setting[6] != '$' {
		return datum.Null, invalid
	}
	log, err := strconv.Atoi(setting[4:6])
	if err != nil || log < minBcryptCost || log > maxBcryptCost {
		return datum.Null, invalid
	}
	salt, err := bcryptText.DecodeString(setting[7:bcryptSalt])
	if err != nil {
		return datum.Null, invalid
	}
	sum, err := bcrypt(env, a[0].Text(), salt, log)
	return datum.NewText(setting[:7] + bcryptText.EncodeToString(salt) + bcryptText.EncodeToString(sum)), err
}

// bcrypt hashes a password with 1<<log rounds.
func bcrypt(env *sqlfn.Env, password string, salt []byte, log int) ([]byte, error) {
	key := append([]byte(password[:min(len(password), 72)]), 0)
	c, err := blowfish.NewSaltedCipher(key, salt)
	if err != nil {
		return nil, err
	}
	for range int64(1) << log {
		if err := env.Spend(bcryptRound); err != nil {
			return nil, err
		}
		blowfish.ExpandKey(key, c)
		blowfish.ExpandKey(salt, c)
	}
	sum := []byte("OrpheanBeholderScryDoubt")
	for at := 0; at < len(sum); at += blowfish.BlockSize {
		for range 64 {
			c.Encrypt(sum[at:], sum[at:])
		}
	}
	return sum[:23], nil // the original implementation drops the last byte
}
