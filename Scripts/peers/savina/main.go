// The benchmarks of Demos/Savina with goroutines and channels: the same messages and sizes.
//
// A channel has a limit. Where a full one could deadlock, it has room for all that the protocol can send to it.
// Elsewhere it has at most `room` places, and its senders wait.
package main

import (
	"fmt"
	"os"
	"time"
)

const room = 1024

type signal = struct{}

// random is xorshift, the same in all three languages.
type random uint32

func (r *random) below(limit int) int {
	*r ^= *r << 13
	*r ^= *r >> 17
	*r ^= *r << 5
	return int(*r) % limit
}

// busy is work that no compiler can remove. The seed must be positive.
func busy(steps, seed int) {
	x := uint32(seed)
	for i := 0; i < steps; i++ {
		x ^= x << 13
		x ^= x >> 17
		x ^= x << 5
	}
	require(x != 0)
}

func require(condition bool) {
	if !condition {
		fmt.Println("a check has failed")
		os.Exit(1)
	}
}

func pop[T any](queue *[]T) T {
	first := (*queue)[0]
	*queue = (*queue)[1:]
	return first
}

const sinks, sinkMessages = 60, 100_000

func throughput(results chan<- int) {
	inboxes := make([]chan int, sinks)
	for i := range inboxes {
		inbox := make(chan int, room)
		inboxes[i] = inbox
		go func() {
			count := 0
			for ; count < sinkMessages; count++ {
				busy(10, <-inbox)
			}
			results <- count
		}()
	}
	for number := 1; number <= sinkMessages; number++ {
		for _, inbox := range inboxes {
			inbox <- number
		}
	}
}

const oneShots = 500_000

func creation(results chan<- int) {
	for number := 1; number <= oneShots; number++ {
		inbox := make(chan int, 1)
		go func() {
			busy(10, <-inbox)
			results <- 1
		}()
		inbox <- number
	}
}

func fibonacci(results chan<- int) { spawnFibonacci(results) <- 28 }

func spawnFibonacci(parent chan<- int) chan<- int {
	inbox := make(chan int, 2)
	go func() {
		n := <-inbox
		if n <= 2 {
			parent <- 1
			return
		}
		spawnFibonacci(inbox) <- n - 1
		spawnFibonacci(inbox) <- n - 2
		parent <- <-inbox + <-inbox
	}()
	return inbox
}

const creatures, meetings = 100, 1_000_000

func chameneos(results chan<- int) {
	const meet, change, fade = 0, 1, 2
	type message struct {
		kind, color int
		from        chan message
	}
	mall := make(chan message, creatures)
	for id := 0; id < creatures; id++ {
		go func(color int) {
			inbox := make(chan message, 1)
			for count := 0; ; count++ {
				mall <- message{meet, color, inbox}
				switch m := <-inbox; m.kind {
				case meet:
					color = (6 - color - m.color) % 3
					m.from <- message{kind: change, color: color}
				case change:
					color = m.color
				case fade:
					results <- count
					return
				}
			}
		}(id % 3)
	}
	for i := 0; i < meetings; i++ {
		waiting := <-mall
		waiting.from <- <-mall
	}
	for visit := range mall {
		visit.from <- message{kind: fade}
	}
}

const clients, requests, keys = 20, 50_000, 524_287

func dictionary(results chan<- int) {
	type request struct {
		writes     bool
		key, value int
		reply      chan int
	}
	table := make(chan request, clients)
	for id := 1; id <= clients; id++ {
		go func(r random) {
			reply, answers := make(chan int, 1), 0
			for ; answers < requests; answers++ {
				key := r.below(keys)
				table <- request{r.below(100) < 10, key, key, reply}
				value := <-reply
				require(value == 0 || value == key)
			}
			results <- answers
		}(random(id))
	}
	values := map[int]int{}
	for m := range table {
		if m.writes {
			values[m.key] = m.value
			m.reply <- m.value
		} else {
			m.reply <- values[m.key]
		}
	}
}

const pairs, places, items, itemCost = 40, 50, 1000, 2500

func buffer(results chan<- int) {
	type message struct { // with neither channel, a producer has ended
		item     int
		producer chan signal
		consumer chan int
	}
	inbox := make(chan message, 2*pairs)
	for i := 0; i < pairs; i++ {
		consumer, producer := make(chan int, 1), make(chan signal, 1)
		go func() {
			sum := 0
			inbox <- message{consumer: consumer}
			for item := range consumer {
				busy(itemCost, item)
				sum += item
				inbox <- message{consumer: consumer}
			}
			results <- sum
		}()
		go func() {
			for made := 1; made <= items; made++ {
				<-producer
				busy(itemCost, made)
				inbox <- message{item: made, producer: producer}
			}
			<-producer
			inbox <- message{}
		}()
		producer <- signal{}
	}
	var pending []int
	var producers []chan signal
	var consumers []chan int
	for ended := 0; ended < pairs || len(consumers) < pairs; {
		switch m := <-inbox; {
		case m.producer != nil:
			if len(consumers) > 0 {
				pop(&consumers) <- m.item
			} else {
				pending = append(pending, m.item)
			}
			if len(pending) >= places-pairs {
				producers = append(producers, m.producer)
			} else {
				m.producer <- signal{}
			}
		case m.consumer == nil:
			ended++
		case len(pending) == 0:
			consumers = append(consumers, m.consumer)
		default:
			m.consumer <- pop(&pending)
			if len(producers) > 0 {
				pop(&producers) <- signal{}
			}
		}
	}
	for _, consumer := range consumers {
		close(consumer)
	}
}

const seats, meals = 20, 25_000

func philosophers(results chan<- int) {
	const start, denied, eat = 0, 1, 2
	const hungry, retry, done = 0, 1, 2
	type message struct {
		kind, seat int
		from       chan int
	}
	arbitrator := make(chan message, 2*seats)
	for seat := 0; seat < seats; seat++ {
		inbox := make(chan int, 1)
		go func(seat int) {
			eaten := 0
			for eaten < meals {
				switch <-inbox {
				case start:
					arbitrator <- message{hungry, seat, inbox}
				case denied:
					arbitrator <- message{retry, seat, inbox}
				case eat:
					eaten++
					arbitrator <- message{done, seat, nil}
					inbox <- start
				}
			}
			results <- eaten
		}(seat)
		inbox <- start
	}
	var isTaken [seats]bool
	var waiting [seats]chan int
	serve := func(seat int) {
		if right := (seat + 1) % seats; !isTaken[seat] && !isTaken[right] && waiting[seat] != nil {
			isTaken[seat] = true
			isTaken[right] = true
			waiting[seat] <- eat
			waiting[seat] = nil
		}
	}
	for m := range arbitrator {
		switch m.kind {
		case hungry:
			m.from <- denied
		case retry:
			waiting[m.seat] = m.from
			serve(m.seat)
		case done:
			isTaken[m.seat] = false
			isTaken[(m.seat+1)%seats] = false
			serve((m.seat + seats - 1) % seats)
			serve((m.seat + 1) % seats)
		}
	}
}

const haircuts, entriesPerHaircut = 10_000, 101

func barber(results chan<- int) {
	const full, wait, start, done = 0, 1, 2, 3
	type customer = chan int
	// Nil means "done" to the street, and "next" to the room.
	street, lounge, chair := make(chan customer, haircuts), make(chan customer, haircuts+1), make(chan customer, 2)
	go func() {
		r := random(2)
		for c := range chair {
			c <- start
			busy(r.below(1000)+10, 1)
			c <- done
			lounge <- nil
		}
	}()
	go func() {
		var waiting []customer
		barberSleeps := true
		entries := 0
		for c := range lounge {
			if c != nil {
				entries++
			}
			switch {
			case c == nil && len(waiting) > 0:
				chair <- pop(&waiting)
			case c == nil:
				barberSleeps = true
			case entries%entriesPerHaircut != 0:
				c <- full
			case barberSleeps:
				waiting, barberSleeps = append(waiting, c), false
				lounge <- nil
			default:
				waiting = append(waiting, c)
				c <- wait
			}
		}
	}()
	r := random(1)
	for number := 1; number <= haircuts; number++ {
		c := make(customer, 3)
		go func() {
			for m := <-c; m != done; m = <-c {
				if m == full {
					street <- c
				}
			}
			street <- nil
		}()
		lounge <- c
		busy(r.below(1000)+10, number)
	}
	served := 0
	for served < haircuts {
		if c := <-street; c != nil {
			lounge <- c
		} else {
			served++
		}
	}
	results <- served
}

const smokerCount, rounds = 200, 250_000

func smokers(results chan<- int) {
	arbiter, inboxes := make(chan signal, 1), make([]chan int, smokerCount)
	for i := range inboxes {
		inbox := make(chan int, 1)
		inboxes[i] = inbox
		go func() {
			smoked := 0
			for steps := range inbox {
				arbiter <- signal{}
				smoked++
				busy(steps, smoked)
			}
			results <- smoked
		}()
	}
	r := random(1)
	for round := 0; round < rounds; round++ {
		smoker := inboxes[r.below(smokerCount)]
		smoker <- r.below(1000) + 10
		<-arbiter
	}
	for _, inbox := range inboxes {
		close(inbox)
	}
}

const seriesCount, terms = 10, 50_000

func logisticMap(results chan<- int) {
	type request struct {
		term  float64
		reply chan float64
	}
	all := make([]chan signal, seriesCount)
	for id := range all {
		offset, series, computer := float64(id)*0.0025, make(chan signal, room), make(chan request, 1)
		all[id] = series
		go func() {
			for m := range computer {
				m.reply <- (3.46 + offset) * m.term * (1 - m.term)
			}
		}()
		go func() {
			term, reply := offset, make(chan float64, 1)
			for range series {
				computer <- request{term, reply}
				term = <-reply
			}
			results <- int(term * 1e6)
		}()
	}
	for i := 0; i < terms; i++ {
		for _, series := range all {
			series <- signal{}
		}
	}
	for _, series := range all {
		close(series)
	}
}

const accountCount, transfers = 1000, 250_000

func bank(results chan<- int) {
	type message struct {
		amount int
		to     chan message // nil for a deposit
		done   chan signal
	}
	accounts := make([]chan message, accountCount)
	for id := range accounts {
		accounts[id] = make(chan message, room)
		go func(id int) {
			balance, receipt := 0, make(chan signal, 1)
			for m := range accounts[id] {
				if m.to == nil {
					balance += m.amount
				} else {
					balance -= m.amount
					m.to <- message{m.amount, nil, receipt}
					<-receipt
				}
				m.done <- signal{}
			}
			results <- id * balance
		}(id)
	}
	r, teller := random(1), make(chan signal, transfers)
	for i := 0; i < transfers; i++ {
		from := r.below(accountCount / 10 * 8)
		to := from + r.below(accountCount-from)
		if to == from {
			to++
		}
		accounts[from] <- message{r.below(1000), accounts[to], teller}
	}
	for i := 0; i < transfers; i++ {
		<-teller
	}
	for _, account := range accounts {
		close(account)
	}
}

const radixValues = 200_000

func radixSort(results chan<- int) {
	first := make(chan int, room)
	go func(inbox <-chan int) {
		last, inOrder := 0, 0
		for i := 0; i < radixValues; i++ {
			value := <-inbox
			if value >= last {
				inOrder++
			}
			last = value
		}
		results <- inOrder
	}(first)
	for shift := 31; shift >= 0; shift-- {
		bit, inbox, next := 1<<shift, make(chan int, room), first
		first = inbox
		go func() {
			var held []int
			for i := 0; i < radixValues; i++ {
				if value := <-inbox; value&bit == 0 {
					next <- value
				} else {
					held = append(held, value)
				}
			}
			for _, value := range held {
				next <- value
			}
		}()
	}
	r := random(1)
	for i := 0; i < radixValues; i++ {
		first <- r.below(1 << 32)
	}
}

func queens(results chan<- int) {
	const size, dealtRows = 14, 4
	const work, solution, done = 0, 1, 2
	type board struct{ row, columns, left, right int }
	type message struct {
		kind  int
		board board
	}
	master := make(chan message, room)
	var solve func(board)
	solve = func(b board) {
		if b.row == size {
			master <- message{kind: solution}
			return
		}
		for free := ^(b.columns | b.left | b.right) & (1<<size - 1); free != 0; free &= free - 1 {
			bit := free & -free
			next := board{b.row + 1, b.columns | bit, (b.left | bit) << 1, (b.right | bit) >> 1}
			if b.row < dealtRows {
				master <- message{work, next}
			} else {
				solve(next)
			}
		}
	}
	workers := make([]chan board, 20)
	for i := range workers {
		inbox := make(chan board, room) // each gets fewer boards in all
		workers[i] = inbox
		go func() {
			for b := range inbox {
				solve(b)
				master <- message{kind: done}
			}
		}()
	}
	master <- message{kind: work}
	sent, finished, solutions := 0, 0, 0
	for sent == 0 || finished < sent {
		switch m := <-master; m.kind {
		case work:
			workers[sent%len(workers)] <- m.board
			sent++
		case solution:
			solutions++
		case done:
			finished++
		}
	}
	results <- solutions
}

const sortValues, threshold = 1_000_000, 2048

type part struct {
	values []int
	isLeft bool
}

func quicksort(results chan<- int) {
	r, values, top := random(1), make([]int, sortValues), make(chan part, 1)
	for i := range values {
		values[i] = r.below(1 << 32)
	}
	spawnSorter(top, true) <- part{values: values}
	last, inOrder := 0, 0
	for _, value := range (<-top).values {
		if value >= last {
			inOrder++
		}
		last = value
	}
	results <- inOrder
}

func spawnSorter(parent chan<- part, isLeft bool) chan<- part {
	inbox := make(chan part, 2)
	go func() {
		values := (<-inbox).values
		if len(values) < threshold {
			parent <- part{sorted(values), isLeft}
			return
		}
		less, result, greater := split(values)
		spawnSorter(inbox, true) <- part{values: less}
		spawnSorter(inbox, false) <- part{values: greater}
		for i := 0; i < 2; i++ {
			if p := <-inbox; p.isLeft {
				result = append(p.values, result...)
			} else {
				result = append(result, p.values...)
			}
		}
		parent <- part{result, isLeft}
	}()
	return inbox
}

func split(values []int) (less, equal, greater []int) {
	pivot := values[len(values)/2]
	for _, value := range values {
		switch {
		case value < pivot:
			less = append(less, value)
		case value > pivot:
			greater = append(greater, value)
		default:
			equal = append(equal, value)
		}
	}
	return
}

func sorted(values []int) []int {
	if len(values) < 2 {
		return values
	}
	less, equal, greater := split(values)
	return append(append(sorted(less), equal...), sorted(greater)...)
}

const nodes, fanOut = 200_001, 10

func tree(results chan<- int) {
	const start, mayGrow, grow, grew, traverse, counted = 0, 1, 2, 3, 4, 5
	type message struct {
		kind, count int
		from        chan message
	}
	root := make(chan message, room)
	var spawn func(parent chan message) chan message
	spawn = func(parent chan message) chan message {
		inbox := make(chan message, 2)
		go func() {
			var children []chan message
			size, missing := 1, 1 // the order to traverse, and then an answer from each child
			for missing > 0 {
				switch m := <-inbox; m.kind {
				case start:
					busy(100, size)
					root <- message{kind: mayGrow, from: inbox}
				case grow:
					parent <- message{kind: grew}
					for i := 0; i < fanOut; i++ {
						children = append(children, spawn(inbox))
					}
					for _, child := range children {
						child <- message{kind: start}
					}
				case traverse:
					busy(500, size)
					for _, child := range children {
						child <- message{kind: traverse}
					}
					missing = len(children)
				case counted:
					size, missing = size+m.count, missing-1
				}
			}
			parent <- message{kind: counted, count: size}
		}()
		return inbox
	}
	r, top, size, asked := random(1), spawn(root), 1, 0
	top <- message{kind: start}
	for m := range root {
		switch m.kind {
		case mayGrow:
			asked++
			if size < nodes && (size == 1 || r.below(2) == 1) {
				size += fanOut
				m.from <- message{kind: grow}
			}
			if asked == size {
				top <- message{kind: traverse}
			}
		case counted:
			results <- m.count
		}
	}
}

// How a benchmark starts, how many numbers it reports, and their correct sum.
type program struct {
	start        func(results chan<- int)
	reports, sum int
}

var benchmarks = map[string]program{
	"throughput":   {throughput, sinks, sinks * sinkMessages},
	"creation":     {creation, oneShots, oneShots},
	"fibonacci":    {fibonacci, 1, 317_811},
	"chameneos":    {chameneos, creatures, 2 * meetings},
	"dictionary":   {dictionary, clients, clients * requests},
	"buffer":       {buffer, pairs, pairs * items * (items + 1) / 2},
	"philosophers": {philosophers, seats, seats * meals},
	"barber":       {barber, 1, haircuts},
	"smokers":      {smokers, smokerCount, rounds},
	"logistic-map": {logisticMap, seriesCount, 6_387_832},
	"bank":         {bank, accountCount, 37_378_623_228},
	"radix-sort":   {radixSort, 1, radixValues},
	"queens":       {queens, 1, 365_596},
	"quicksort":    {quicksort, 1, sortValues},
	"tree":         {tree, 1, nodes},
}

func main() {
	name := os.Args[len(os.Args)-1]
	benchmark, isKnown := benchmarks[name]
	if !isKnown {
		benchmark, isKnown = everyday[name]
	}
	if !isKnown {
		fmt.Println("usage: savina NAME")
		os.Exit(2)
	}
	results, sum, begin := make(chan int, room), 0, time.Now()
	go benchmark.start(results)
	for i := 0; i < benchmark.reports; i++ {
		sum += <-results
	}
	seconds := time.Since(begin).Seconds()
	if sum != benchmark.sum {
		fmt.Printf("%s: the result is %d, not %d\n", name, sum, benchmark.sum)
		os.Exit(1)
	}
	fmt.Println(name, seconds)
}
