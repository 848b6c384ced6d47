about: Nine of ten calls are for 100 keys that have 10 a minute. The Go client repeats a denial by itself for a second. The turn is as long as the window.
pairs: 1
for: 60s
contenders:
  - {name: client, via: client, workers: 256, abusive: 0.9}
figures:
  - {what: denials of a key that reach the node in a second, measure: reached, of: client, at_most: 1.1}
