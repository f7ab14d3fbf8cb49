// Command geo is an example placement policy that stores each row in the region of its country.
package main

import "github.com/ssmr/ssmr/plugins/placement"

func main() { placement.Serve(geo{}) }
