// Package plugins embeds the source code of the placement SDK, which `ssmr-server plugin init` copies into the
// modules that it generates.
package plugins

import "embed"

// SDK holds the source files of the packages placement and placement/placementpb, including their tests.
//
//go:embed placement/*.go placement/placementpb
var SDK embed.FS
