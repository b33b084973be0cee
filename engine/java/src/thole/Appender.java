package thole;

import java.lang.ref.Reference;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The appends of a {@link Client}, and those of a {@link FencedLock}, which end with that lock. */
public abstract sealed class Appender permits Client, FencedLock {
    /**
     * A timer for each wait is costly, above all in a virtual thread. So the owner watches the
     * longer timeouts of appends, although it notices each a little later.
     */
    private static final long OWNER_WATCHES_MIN_NS = 1_000_000_000;

    final Owner owner;

    Appender(Owner owner) {
        this.owner = owner;
    }

    /** Returns the tenure of a lock to which an append belongs that the program calls now. */
    abstract long tenure();

    /**
     * Appends a record, and waits until the cluster has acknowledged it.
     *
     * @param data the record
     * @param timeout how long to wait
     * @return its offset
     * @throws RefusedException if the record is not in the log, and never will be
     * @throws UnknownOutcomeException if the record is in the log once or not at all
     */
    public long append(byte[] data, Duration timeout)
        throws RefusedException, UnknownOutcomeException {
        return await(Append.ofRecord(data, Append.NO_CONDITION), timeout);
    }

    /**
     * Like {@link #append}, with a compare-and-swap on the end of the log.
     *
     * @param data the record
     * @param offset the offset that it must get
     * @param timeout how long to wait
     * @return its offset
     * @throws RefusedException also with {@link Reason#CONDITION}, if the log has another end
     * @throws UnknownOutcomeException if the record is in the log once or not at all
     */
    public long appendAt(byte[] data, long offset, Duration timeout)
        throws RefusedException, UnknownOutcomeException {
        return await(Append.ofRecord(data, Values.notNegative(offset, "offset")), timeout);
    }

    /**
     * Like {@link #append}, for records that commit together at adjacent offsets, or not at all.
     *
     * @param records at least one
     * @param timeout how long to wait
     * @return the offset of the first
     * @throws RefusedException if the batch is not in the log, and never will be
     * @throws UnknownOutcomeException if the batch is in the log once or not at all
     */
    public long appendBatch(List<byte[]> records, Duration timeout)
        throws RefusedException, UnknownOutcomeException {
        return await(Append.ofBatch(records, Append.NO_CONDITION), timeout);
    }

    /**
     * Like {@link #appendBatch}, with the condition of {@link #appendAt}.
     *
     * @param records at least one
     * @param offset the offset that the first must get
     * @param timeout how long to wait
     * @return the offset of the first
     * @throws RefusedException if the batch is not in the log, and never will be
     * @throws UnknownOutcomeException if the batch is in the log once or not at all
     */
    public long appendBatchAt(List<byte[]> records, long offset, Duration timeout)
        throws RefusedException, UnknownOutcomeException {
        return await(Append.ofBatch(records, Values.notNegative(offset, "offset")), timeout);
    }

    /**
     * Queues a copy of a record, and waits only for room in the queue.
     *
     * @param data the record
     * @param timeout for the room and the outcome together
     * @return what {@link #append} would return or throw
     * @throws RefusedException if the record has not entered the queue
     */
    public CompletableFuture<Long> send(byte[] data, Duration timeout) throws RefusedException {
        return detach(Append.ofRecord(data, Append.NO_CONDITION), timeout);
    }

    /**
     * Like {@link #send}, with the condition of {@link #appendAt}.
     *
     * @param data the record
     * @param offset the offset that it must get
     * @param timeout for the room and the outcome together
     * @return what {@link #appendAt} would return or throw
     * @throws RefusedException if the record has not entered the queue
     */
    public CompletableFuture<Long> sendAt(byte[] data, long offset, Duration timeout)
        throws RefusedException {
        return detach(Append.ofRecord(data, Values.notNegative(offset, "offset")), timeout);
    }

    /**
     * Like {@link #send}, for a batch.
     *
     * @param records at least one
     * @param timeout for the room and the outcome together
     * @return what {@link #appendBatch} would return or throw
     * @throws RefusedException if the batch has not entered the queue
     */
    public CompletableFuture<Long> sendBatch(List<byte[]> records, Duration timeout)
        throws RefusedException {
        return detach(Append.ofBatch(records, Append.NO_CONDITION), timeout);
    }

    /**
     * Like {@link #sendBatch}, with the condition of {@link #appendAt}.
     *
     * @param records at least one
     * @param offset the offset that the first must get
     * @param timeout for the room and the outcome together
     * @return what {@link #appendBatchAt} would return or throw
     * @throws RefusedException if the batch has not entered the queue
     */
    public CompletableFuture<Long> sendBatchAt(List<byte[]> records, long offset, Duration timeout)
        throws RefusedException {
        return detach(Append.ofBatch(records, Values.notNegative(offset, "offset")), timeout);
    }

    private long await(Append append, Duration timeout)
        throws RefusedException, UnknownOutcomeException {
        long timeoutNs = Values.nanos(timeout);
        append.deadlineNs = System.nanoTime() + timeoutNs;
        boolean isTimed = timeoutNs < OWNER_WATCHES_MIN_NS;
        append.hasDeadline = !isTimed && timeoutNs < Values.ENDLESS_NS;
        append.answer = new CompletableFuture<>();
        enqueue(append, timeoutNs);
        long leftNs = isTimed ? append.deadlineNs - System.nanoTime() : Values.ENDLESS_NS;
        Failure endOfWait = Outcome.await(append.answer, leftNs);
        if (endOfWait != null) {
            append.givenUp = endOfWait;
            owner.inbox.abandon(append);
        }
        Outcome outcome = append.answer.join(); // Only the owner knows whether the record has left.
        owner.noteAwake();
        return outcome.offsetOfAppend();
    }

    private CompletableFuture<Long> detach(Append append, Duration timeout)
        throws RefusedException {
        long timeoutNs = Values.nanos(timeout);
        append.hasDeadline = timeoutNs < Values.ENDLESS_NS;
        append.deadlineNs = append.hasDeadline ? System.nanoTime() + timeoutNs : 0;
        append.future = new AppendFuture(owner, append);
        enqueue(append, timeoutNs);
        return append.future;
    }

    private void enqueue(Append append, long timeoutNs) throws RefusedException {
        append.tenure = tenure();
        owner.inbox.add(append, timeoutNs);
        Reference.reachabilityFence(this);
    }
}
