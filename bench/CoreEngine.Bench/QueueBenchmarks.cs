using BenchmarkDotNet.Attributes;
using CoreEngine.Model;
using CoreEngine.Proposals;

namespace CoreEngine.Bench;

/// <summary>A proposal's way from a host's thread to the shard: its place, its bytes, and who waits for it.</summary>
public class QueueBenchmarks
{
    private const int Batch = 256;
    private const int QueueBytes = 4 * 1024 * 1024;

    private readonly ProposalQueue _queue = new(QueueBytes, new RingMemory());
    private readonly ProposalSlots _slots = new(null!, new ProposalSlotPool(), Limits.ProposalsMax);
    private readonly PendingEntries _pending;
    private readonly byte[] _command = new byte[16];
    private ulong _index;

    public QueueBenchmarks() => _pending = new PendingEntries(_slots, new UndecidedProposals());

    /// <summary>Put in one by one, taken out in the batches in which they lie there.</summary>
    [Benchmark(OperationsPerInvoke = Batch)]
    public int EnqueueAndDequeue()
    {
        for (int i = 0; i < Batch; i++)
        {
            Invariant.Holds(_queue.TryEnqueue((ulong)i, _command));
        }

        int taken = 0;
        while (_queue.Peek(QueueBytes) is { IsEmpty: false } proposals)
        {
            taken += proposals.Length;
            _queue.Consume(proposals.Length);
        }

        return taken;
    }

    [Benchmark]
    public int RentAndReturnPlace()
    {
        ProposalSource place = _slots.Rent()!;
        _slots.Return(place.Slot);
        return _slots.InUse;
    }

    [Benchmark(OperationsPerInvoke = Batch)]
    public ulong AddAndTakePending()
    {
        for (int i = 0; i < Batch; i++)
        {
            _pending.Add(new PendingEntry(++_index, Term: 1, _index));
        }

        ulong sum = 0;
        while (_pending.TryTake(_index, out PendingEntry entry))
        {
            sum += entry.Correlation & 1;
        }

        return sum;
    }
}
