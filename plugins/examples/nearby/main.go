// Command nearby is an example placement policy that moves each user's placement group to the region where it is used.
package main

import "github.com/ssmr/ssmr/plugins/placement"

func main() { placement.Serve(nearby{}) }
