package confirm

// The tests take each step's preconditions from package act, which imports this one.
var (
	CheckNoJob = Checker.noJob
	CheckTurn  = Checker.turnNow
	CheckSet   = Checker.confirmSet
	CheckPods  = Checker.noPods
	CheckNode  = Checker.atNode
)
