package spill

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"sync"
	"sync/atomic"
)

// blockCipher encrypts the blocks of temporary files with AES-CTR. Its key exists only in this process's memory, so
// the blocks that a file leaves on the disk are unreadable once the process has ended. It does not detect tampering.
type blockCipher struct {
	key    cipher.Block
	nonces atomic.Uint64 // the last nonce that was used
}

func newBlockCipher() (*blockCipher, error) {
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails
	b, err := aes.NewCipher(key[:])
	return &blockCipher{key: b}, err
}

// encrypt encrypts src into dst, and returns the nonce that decrypts it. No nonce is used twice.
func (c *blockCipher) encrypt(dst, src []byte) (nonce uint64) {
	nonce = c.nonces.Add(1)
	c.stream(nonce).XORKeyStream(dst, src)
	return nonce
}

// decrypt decrypts a block, or a prefix of it, in place.
func (c *blockCipher) decrypt(block []byte, nonce uint64) { c.stream(nonce).XORKeyStream(block, block) }

func (c *blockCipher) stream(nonce uint64) cipher.Stream {
	var iv [aes.BlockSize]byte // the second half counts within the block
	binary.BigEndian.PutUint64(iv[:], nonce)
	return cipher.NewCTR(c.key, iv[:])
}

// cipherBuffers holds buffers for blocks that are being written.
var cipherBuffers = sync.Pool{New: func() any { return new([BufferBytes]byte) }}
