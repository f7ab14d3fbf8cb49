//go:build long

package execute_test

import "testing"

func TestReadRacesInAllPlacements(t *testing.T)        { testReadRaces(t, allPlacements) }
func TestWriteRacesInAllPlacements(t *testing.T)       { testWriteRaces(t, allPlacements) }
func TestDeleteRacesInAllPlacements(t *testing.T)      { testDeleteRaces(t, allPlacements) }
func TestTransactionRacesInAllPlacements(t *testing.T) { testTransactionRaces(t, allPlacements) }
