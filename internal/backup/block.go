package backup

import (
	"encoding/binary"
	"hash/crc32"
	"runtime"

	"github.com/klauspost/compress/zstd"
)

// A stored file is a sequence of blocks. A block is a header of four little-endian 32-bit words,
// followed by one Zstandard frame:
//
//	blockMagic, 8, the length of the frame, the checksum
//
// The header is a skippable frame (RFC 8878, section 3.1.2), so the zstd program can decompress the file.
const (
	blockMagic      = 0x184D2A53
	blockHeaderSize = 16
	blockSize       = 1 << 20 // the maximum before compression
	maxFrameSize    = blockSize + 1024
)

// FileMemory is the most memory, in bytes, that one open file uses for reading or writing. It covers
// a block, its frame, the state of the codec and one part of an S3 transfer.
const FileMemory = 16 << 20

// blockChecksum is a running CRC-32C of a file's path and all its frames so far. It therefore also
// detects an intact block that is out of order, or that belongs to another file or backup.
type blockChecksum uint32

func newBlockChecksum(id, name string) blockChecksum {
	return blockChecksum(0).add([]byte(id + "/" + name))
}

func (c blockChecksum) add(frame []byte) blockChecksum {
	return blockChecksum(crc32.Update(uint32(c), crc32.MakeTable(crc32.Castagnoli), frame))
}

func putBlockHeader(header []byte, frameSize int, checksum blockChecksum) {
	for i, word := range []uint32{blockMagic, 8, uint32(frameSize), uint32(checksum)} {
		binary.LittleEndian.PutUint32(header[4*i:], word)
	}
}

func parseBlockHeader(header []byte) (frameSize int, checksum blockChecksum, ok bool) {
	word := func(i int) uint32 { return binary.LittleEndian.Uint32(header[4*i:]) }
	return int(word(2)), blockChecksum(word(3)), word(0) == blockMagic && word(1) == 8 && word(2) <= maxFrameSize
}

// codecConcurrency is the number of a backup's files that can be compressed or decompressed at once.
func codecConcurrency() int { return min(runtime.GOMAXPROCS(0), 4) }

// The codecs are used only through EncodeAll and DecodeAll, which start no goroutines.

func newEncoder() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(blockSize),
		zstd.WithEncoderCRC(false), zstd.WithEncoderConcurrency(codecConcurrency()))
}

func newDecoder() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(blockSize), zstd.WithDecoderConcurrency(codecConcurrency()))
}
