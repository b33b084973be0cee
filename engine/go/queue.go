//go:build cgo

package thole

import (
	"container/list"
	"os"
	"sync"
	"time"
)

const queueBytesDefault = 32 << 20

// queue carries all calls to the owner, and bounds the appends without an outcome.
type queue struct {
	port  *os.File // The owner sleeps until it is readable, or until its deadline.
	relay relay

	mutex       sync.Mutex
	news        news
	waiters     list.List // Of *waiter, oldest first.
	usedBytes   uint64
	maxBytes    uint64
	ownBytes    uint64 // Of the data that libthole does not have yet.
	appendCount uint64
	health      Health
	healthAt    time.Duration // On the owner's clock.
	hasNews     bool
	isSleeping  bool
}

// news is what the owner has not seen yet.
type news struct {
	appends   []*Pending
	failed    []*Pending // In a Wait: their context has ended, or Wait returns their error.
	tasks     []*task
	isClosing bool
}

// waiter is an append that waits for room.
type waiter struct {
	pending *Pending
	result  chan *Error
}

func (q *queue) addAppend(p *Pending) *Error {
	q.mutex.Lock()
	if q.news.isClosing {
		q.mutex.Unlock()
		return closedError()
	}
	if q.waiters.Len() == 0 && q.hasRoomFor(p) {
		q.admit(p)
		q.mutex.Unlock()
		return nil
	}
	result := make(chan *Error, 1)
	place := q.waiters.PushBack(&waiter{p, result})
	q.mutex.Unlock()
	select {
	case err := <-result:
		return err
	case <-p.cancelled:
	}
	cause := p.ctx.Err()
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if len(result) > 0 {
		return <-result
	}
	q.waiters.Remove(place)
	q.admitWaiters()
	return newError(cause, cause.Error()+" while the client's queue was full. `thole status` "+
		"shows whether the cluster is available")
}

// An append that exceeds the whole queue gets an empty queue for itself.
func (q *queue) hasRoomFor(p *Pending) bool {
	return q.usedBytes == 0 || q.usedBytes+uint64(p.cost) <= q.maxBytes
}

func (q *queue) admit(p *Pending) {
	p.number = q.appendCount
	q.appendCount++
	q.usedBytes += uint64(p.cost)
	q.ownBytes += uint64(len(p.data))
	q.news.appends = append(q.news.appends, p)
	q.announce()
}

func (q *queue) admitWaiters() {
	for q.waiters.Len() > 0 && q.hasRoomFor(q.waiters.Front().Value.(*waiter).pending) {
		oldest := q.waiters.Remove(q.waiters.Front()).(*waiter)
		q.admit(oldest.pending)
		oldest.result <- nil
	}
}

// addTask returns false if the client is closed.
func (q *queue) addTask(t *task) bool {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if q.news.isClosing {
		return false
	}
	t.appendCount = q.appendCount
	q.news.tasks = append(q.news.tasks, t)
	q.announce()
	return true
}

func (q *queue) fail(p *Pending) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.news.failed = append(q.news.failed, p)
	q.announce()
}

func (q *queue) close() {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.news.isClosing = true
	for q.waiters.Len() > 0 {
		q.waiters.Remove(q.waiters.Front()).(*waiter).result <- closedError()
	}
	q.announce()
}

func (q *queue) wake() {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.announce()
}

// announce needs the mutex. A deadline in the past ends the owner's sleep in Go's poller.
func (q *queue) announce() {
	q.hasNews = true
	if q.isSleeping {
		q.isSleeping = false
		_ = q.port.SetReadDeadline(time.Unix(1, 0)) // The port is open while the owner sleeps.
	}
}

// take hands the news to the owner, which returns an empty slice for the next appends.
func (q *queue) take(spare []*Pending) news {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	taken := q.news
	q.news = news{appends: spare, isClosing: taken.isClosing}
	q.hasNews, q.isSleeping = false, false
	return taken
}

// endTurn frees room, and returns whether the owner may sleep. A negative wait has no limit.
func (q *queue) endTurn(freedBytes uint64, wait time.Duration) bool {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.usedBytes -= freedBytes
	q.admitWaiters()
	q.isSleeping = wait != 0 && !q.hasNews
	if q.isSleeping && wait > 0 {
		_ = q.port.SetReadDeadline(time.Now().Add(wait))
	} else if q.isSleeping {
		_ = q.port.SetReadDeadline(time.Time{})
	}
	return q.isSleeping
}

// clearDeadline lets the owner wait for the port again after a deadline or a wake.
func (q *queue) clearDeadline() {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.isSleeping = false
	_ = q.port.SetReadDeadline(time.Time{})
}
