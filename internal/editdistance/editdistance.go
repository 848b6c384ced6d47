// Package editdistance measures how much two names differ, so that an error can suggest the right one.
package editdistance

// Between returns how many typos turn one text into the other. A typo adds, removes or replaces a
// character, or swaps two neighbors.
func Between(first, second string) int {
	a, b := []rune(first), []rune(second)
	// Each row has the distances from a prefix of a to all prefixes of b.
	older, last, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range a {
		older, last, row = last, row, older
		row[0] = i + 1
		for j := range b {
			row[j+1] = min(last[j], last[j+1], row[j]) + 1
			if a[i] == b[j] {
				row[j+1] = last[j]
			} else if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], older[j-1]+1)
			}
		}
	}
	return row[len(b)]
}
