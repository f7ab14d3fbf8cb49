package datum

// Sort sorts list stably, using a temporary slice of the same size. It charges m, which may be nil, a fixed cost
// per comparison. compare itself must charge for long values. If m fails, the order of list is unspecified.
func Sort[T any](m WorkMeter, list []T, compare func(a, b T) int) error {
	if len(list) < 2 {
		return nil
	}
	scratch, err := grow[T](m, nil, len(list))
	if err != nil {
		return err
	}
	return mergeSort(m, list, scratch[:len(list)], compare)
}

func mergeSort[T any](m WorkMeter, list, scratch []T, compare func(a, b T) int) error {
	if len(list) <= 8 {
		for i := 1; i < len(list); i++ {
			for j := i; j > 0 && compare(list[j], list[j-1]) < 0; j-- {
				list[j], list[j-1] = list[j-1], list[j]
			}
		}
		return spend(m, len(list))
	}
	half := len(list) / 2
	if err := mergeSort(m, list[:half], scratch[:half], compare); err != nil {
		return err
	}
	if err := mergeSort(m, list[half:], scratch[half:], compare); err != nil {
		return err
	}
	if compare(list[half-1], list[half]) <= 0 {
		return nil
	}
	const piece = 1 << 14
	for at := 0; at < len(list); at += piece {
		if copy(scratch[at:], list[at:min(len(list), at+piece)]); at > 0 {
			if err := spend(m, piece/4); err != nil {
				return err
			}
		}
	}
	for i, a, b := 0, 0, half; i < len(list); i++ {
		if b == len(list) || a < half && compare(scratch[a], scratch[b]) <= 0 {
			list[i] = scratch[a]
			a++
		} else {
			list[i] = scratch[b]
			b++
		}
		if i%1024 == 1023 {
			if err := spend(m, 1024); err != nil {
				return err
			}
		}
	}
	return spend(m, len(list)%1024)
}

// spend charges m for a number of comparisons.
func spend(m WorkMeter, comparisons int) error {
	if m == nil {
		return nil
	}
	return m.Spend(32 * int64(comparisons))
}
