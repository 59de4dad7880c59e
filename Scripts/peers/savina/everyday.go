// The operations of Demos/Savina/Everyday.swift, as a Go program would do them.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"time"
)

func sumUpTo(last int) int { return last * (last + 1) / 2 }

func add(inbox <-chan int, count int, results chan<- int) {
	sum := 0
	for i := 0; i < count; i++ {
		sum += <-inbox
	}
	results <- sum
}

func adder(places, count int, results chan<- int) chan<- int {
	inbox := make(chan int, places)
	go add(inbox, count, results)
	return inbox
}

// inRounds starts goroutines, and sends each the numbers from 1 to rounds.
func inRounds(count, places, rounds int, run func(inbox chan int)) {
	all := make([]chan int, count)
	for i := range all {
		all[i] = make(chan int, places)
		go run(all[i])
	}
	for round := 1; round <= rounds; round++ {
		for _, inbox := range all {
			inbox <- round
		}
	}
}

const timers = 1000

func after(delay time.Duration, inbox chan<- int, message int) *time.Timer {
	return time.AfterFunc(delay, func() { inbox <- message })
}

func timersCancel(results chan<- int) {
	inRounds(timers, 2, 2, func(inbox chan int) {
		var all []*time.Timer
		<-inbox
		for index := 0; index < timers; index++ {
			all = append(all, after(time.Minute, inbox, index))
		}
		<-inbox
		for _, timer := range all {
			require(timer.Stop())
		}
		results <- len(all)
	})
}

// Each new timer carries its own message, so it does not use Reset.
func timersReset(results chan<- int) {
	inRounds(timers, 64, timers, func(inbox chan int) {
		var timer *time.Timer
		for index := range inbox {
			if timer != nil {
				timer.Stop()
			}
			timer = after(time.Minute, inbox, index)
			if index == timers {
				results <- index
			}
		}
	})
}

func timersFire(results chan<- int) {
	inRounds(timers, timers, 1, func(inbox chan int) {
		<-inbox
		for index := 1; index <= timers; index++ {
			after(time.Duration(20*index)*time.Microsecond, inbox, index)
		}
		add(inbox, timers, results)
	})
}

func timeouts(results chan<- int) {
	const delay = 200 * time.Millisecond
	inRounds(100_000, 10, 10, func(inbox chan int) {
		for count, timer := 0, time.NewTimer(delay); ; timer.Reset(delay) {
			select {
			case <-inbox:
				count++
				if !timer.Stop() {
					<-timer.C
				}
			case <-timer.C:
				if count == 10 {
					results <- count
					return
				}
			}
		}
	})
}

func topic(results chan<- int) {
	var lock sync.RWMutex
	var subscribers []chan<- int
	for i := 0; i < 1000; i++ {
		subscribers = append(subscribers, adder(room, 5000, results))
	}
	for event := 1; event <= 5000; event++ {
		lock.RLock()
		for _, subscriber := range subscribers {
			subscriber <- event
		}
		lock.RUnlock()
	}
}

func registry(results chan<- int) {
	var lock sync.RWMutex
	names, inboxes, entries := make([]string, 1000), make([]chan int, 1000), map[string]any{}
	for i := range names {
		names[i], inboxes[i] = fmt.Sprint("service-", i), make(chan int)
		entries[names[i]] = inboxes[i]
	}
	for reader := 0; reader < 4; reader++ {
		go func() {
			found := 0
			for i := 0; i < 2_000_000; i++ {
				lock.RLock()
				inbox, _ := entries[names[i%1000]].(chan int)
				lock.RUnlock()
				if inbox == inboxes[i%1000] {
					found++
				}
			}
			results <- found
		}()
	}
}

func monitors(results chan<- int) {
	const actors = 100_000
	type process struct {
		stop     chan signal
		lock     sync.Mutex
		watchers []func()
	}
	targets := make([]*process, actors)
	for i := range targets {
		p := &process{stop: make(chan signal)}
		targets[i] = p
		go func() {
			<-p.stop
			p.lock.Lock()
			defer p.lock.Unlock()
			for _, notify := range p.watchers {
				notify()
			}
		}()
	}
	for watcher := 0; watcher < 5; watcher++ {
		inbox := adder(actors, actors, results)
		for i, p := range targets {
			number := i + 1
			p.lock.Lock()
			p.watchers = append(p.watchers, func() { inbox <- number })
			p.lock.Unlock()
		}
	}
	for _, p := range targets {
		close(p.stop)
	}
}

// Each failure is a panic that ends a goroutine. A supervisor starts a new one with the same inbox.
func restarts(results chan<- int) {
	const actors, failures = 10, 20_000
	counter, failed := adder(room, actors*(failures+1), results), make(chan chan int, actors)
	run := func(inbox chan int) {
		defer func() {
			recover()
			failed <- inbox
		}()
		counter <- 1
		<-inbox
		panic("broken")
	}
	go func() {
		for inbox := range failed {
			go run(inbox)
		}
	}()
	inRounds(actors, room, failures, run)
}

const boundedMessages = 1_000_000

func bounded(senders int) func(chan<- int) {
	return func(results chan<- int) {
		inbox := adder(64, boundedMessages, results)
		for sender := 1; sender <= senders; sender++ {
			go func(number int) {
				for ; number <= boundedMessages; number += senders {
					inbox <- number
				}
			}(sender)
		}
	}
}

const window, jobs = 64, 320_000

type job struct {
	number int
	reply  chan<- int
}

func makePool() chan<- job {
	queue := make(chan job, room)
	for i := 0; i < runtime.NumCPU(); i++ {
		go func() {
			for j := range queue {
				busy(10, j.number)
				j.reply <- j.number
			}
		}()
	}
	return queue
}

func poolActor(results chan<- int) {
	pool, inbox, sum := makePool(), make(chan int, window), 0
	for number := 1; number <= jobs+window; number++ {
		if number > window {
			sum += <-inbox
		}
		if number <= jobs {
			pool <- job{number, inbox}
		}
	}
	results <- sum
}

func poolTasks(results chan<- int) {
	pool := makePool()
	for first := 1; first <= window; first++ {
		go func(number int) {
			sum := 0
			for ; number <= jobs; number += window {
				reply := make(chan int, 1)
				pool <- job{number, reply}
				sum += <-reply
			}
			results <- sum
		}(first)
	}
}

func keyed(results chan<- int) {
	var lock sync.Mutex
	inboxes := map[int]chan<- int{}
	for number := 1; number <= 20; number++ {
		for key := 0; key < 100_000; key++ {
			lock.Lock()
			inbox := inboxes[key]
			if inbox == nil {
				inbox = adder(16, 20, results)
				inboxes[key] = inbox
			}
			lock.Unlock()
			inbox <- number
		}
	}
}

const stages, pipelineItems = 10, 200_000

func pipeline(places int) func(chan<- int) {
	return func(results chan<- int) {
		first := adder(places, pipelineItems, results)
		for stage := 0; stage < stages; stage++ {
			inbox, next := make(chan int, places), first
			go func() {
				for number := range inbox {
					next <- number + 1
				}
			}()
			first = inbox
		}
		for item := 1; item <= pipelineItems; item++ {
			first <- item
		}
	}
}

var everyday = map[string]program{
	"timers-cancel":    {timersCancel, timers, timers * timers},
	"timers-reset":     {timersReset, timers, timers * timers},
	"timers-fire":      {timersFire, timers, timers * sumUpTo(timers)},
	"timeouts":         {timeouts, 100_000, 1_000_000},
	"topic":            {topic, 1000, 1000 * sumUpTo(5000)},
	"group":            {topic, 1000, 1000 * sumUpTo(5000)},
	"fan-out-by-hand":  {topic, 1000, 1000 * sumUpTo(5000)},
	"registry":         {registry, 4, 8_000_000},
	"monitors":         {monitors, 5, 5 * sumUpTo(100_000)},
	"restarts":         {restarts, 1, 10 * 20_001},
	"bounded-1":        {bounded(1), 1, sumUpTo(boundedMessages)},
	"bounded-100":      {bounded(100), 1, sumUpTo(boundedMessages)},
	"channel":          {bounded(1), 1, sumUpTo(boundedMessages)},
	"pool-actor":       {poolActor, 1, sumUpTo(jobs)},
	"pool-tasks":       {poolTasks, window, sumUpTo(jobs)},
	"keyed":            {keyed, 100_000, 100_000 * sumUpTo(20)},
	"pipeline":         {pipeline(room), 1, sumUpTo(pipelineItems) + pipelineItems*stages},
	"pipeline-bounded": {pipeline(64), 1, sumUpTo(pipelineItems) + pipelineItems*stages},
}
