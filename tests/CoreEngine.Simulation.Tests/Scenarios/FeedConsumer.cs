using System.Buffers.Binary;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>Rebuilds a journal from the public feed, in the world's own thread.</summary>
internal sealed class FeedConsumer(Script script, FeedPosition position = default)
{
    private SimulatedReplica _replica = null!;
    private IAsyncEnumerator<FeedItem>? _items;
    private Task<bool>? _pending;

    internal List<(ulong Index, ulong Value)> Entries { get; } = [];

    /// <summary>Of every item so far.</summary>
    internal List<FeedPosition> Positions { get; } = [];

    internal int Snapshots { get; private set; }

    internal FeedPosition Position => Positions.Count > 0 ? Positions[^1] : position;

    /// <summary>Continues on a replica. An earlier enumerator is dropped without disposal.</summary>
    internal FeedConsumer Open(uint replica, bool follow = true)
    {
        (_replica, _pending) = (script[replica], null);
        _items = _replica.Group.ReadFeedAsync(Position, follow).GetAsyncEnumerator();
        return this;
    }

    /// <summary>Drops the enumerator without disposal, and ignores a read in flight.</summary>
    internal void Abandon() => _items = null;

    /// <summary>Takes up to a number of items that are ready, and asks for the next.</summary>
    /// <returns>True if the feed has ended.</returns>
    internal bool Poll(int most = int.MaxValue)
    {
        for (int i = 0; i < most; i++)
        {
            if (_pending is null)
            {
                _pending = TakeAsync(_items!);
                _replica.Wake();
            }

            if (!_pending.IsCompleted)
            {
                return false;
            }

            if (!_pending.GetAwaiter().GetResult())
            {
                return true;
            }

            _pending = null;
        }

        return false;
    }

    internal void Take(int count)
    {
        int wanted = Positions.Count + count;
        script.Until(() => Poll(1) || (_pending is null && Positions.Count >= wanted), $"{count} items arrive");
    }

    internal FeedConsumer ReadToEnd(uint replica)
    {
        Open(replica, follow: false);
        script.Until(() => Poll(), "the feed ends");
        return this;
    }

    /// <summary>Reads as far as the replica's state machine has come, and expects the same journal.</summary>
    internal void CatchUp()
    {
        IReadOnlyList<(ulong Index, ulong Value)> applied = _replica.Machine.Entries;
        script.Until(() => Poll() || Position.Index >= applied[^1].Index, "the consumer catches up");
        Assert.Equal(applied, Entries);
    }

    private async Task<bool> TakeAsync(IAsyncEnumerator<FeedItem> items)
    {
        if (!await items.MoveNextAsync().ConfigureAwait(false) || items != _items)
        {
            return false;
        }

        FeedItem item = items.Current;
        Assert.True(item.Index > Position.Index, $"{item.Position} follows {Position}");
        if (item.Snapshot is { } snapshot)
        {
            var machine = new JournalMachine();
            await machine.RestoreAsync(snapshot, CancellationToken.None).ConfigureAwait(false);
            if (items != _items)
            {
                return false;
            }

            Entries.Clear();
            Entries.AddRange(machine.Entries);
            Snapshots++;
        }
        else
        {
            Entries.Add((item.Index, BinaryPrimitives.ReadUInt64LittleEndian(item.Command.Span)));
        }

        Positions.Add(item.Position);
        return true;
    }
}
