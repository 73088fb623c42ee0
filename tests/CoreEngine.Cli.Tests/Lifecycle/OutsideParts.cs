using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Outbox;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>A system that outlives the cluster. It receives the outbox's effects, and the fencing tokens of a lock.
/// </summary>
internal sealed partial class OutsideParts : IEffectSink
{
    private readonly ConcurrentDictionary<string, int> _effects = new();
    private readonly Lock _gate = new();
    private long _highestToken;
    private string? _violation;

    public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
    {
        foreach (CertifiedEffect effect in batch)
        {
            int number = int.Parse(effect.Text, null);
            if (_effects.GetOrAdd(effect.Certificate.Id, number) != number)
            {
                _violation = $"the ID {effect.Certificate.Id} names two effects";
            }
        }

        return new(DeliveryResult.Applied);
    }

    /// <summary>A token must exceed all that were granted before it was requested, also across a restore.</summary>
    internal async Task<bool> LockAsync(LockProvider locks, CancellationToken token)
    {
        long before = Volatile.Read(ref _highestToken);
        await using LockHandle handle = await locks.CreateLock("lock").AcquireAsync(null, token);
        lock (_gate)
        {
            _violation = handle.FencingToken > before ? _violation : $"token {handle.FencingToken} follows {before}";
            _highestToken = long.Max(_highestToken, handle.FencingToken);
        }

        return true;
    }

    /// <summary>The numbers that the outbox has delivered. A lock stores none, so it only has to be unviolated.
    /// </summary>
    internal IEnumerable<int> Read(Parts part, int[] numbers) =>
        _violation is not null ? throw new InvalidOperationException(_violation)
        : part == Parts.Locks ? numbers
        : _effects.Values.Distinct();

    [Replicated(Deterministic = true)]
    internal sealed partial class Emitter : ReplicatedOutbox
    {
        private int _count;

        [Command]
        public int Add(int number)
        {
            Emit(key: $"{number % 4}", payload: $"{number}");
            return ++_count;
        }
    }
}
