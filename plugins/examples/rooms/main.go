// Command rooms is an example placement policy that spreads placement groups over partitions by traffic. A very
// busy group ends up with a partition to itself.
package main

import "github.com/ssmr/ssmr/plugins/placement"

func main() { placement.Serve(rooms{}) }
