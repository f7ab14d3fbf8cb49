package placement

import "embed"

// Source holds the files of this module. `ssmr-server plugin init` copies them into the modules that it generates, which
// therefore build without access to the ssmr repository. A plugin does not need it.
//
//go:embed go.mod go.sum *.go placementpb
var Source embed.FS
