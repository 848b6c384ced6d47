displayName: Sluice's answers
type: middleware
import: ratelimitanswers
summary: Tells a node's denials from responses without a decision, repeats denials, and limits failing open.
testData: {}
