using System.Collections.Generic;
using System.Collections.ObjectModel;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Carries out effects. An effect can arrive more than once, so use its certificate to apply it once.
/// </summary>
public interface IEffectSink
{
    /// <summary>The most effects per call, from 1 to 1,024. Read once. The default is 1.</summary>
    int MaxBatchSize => 1;

    /// <summary>The most concurrent calls, from 1 to 256. They have no key in common. Read once. The default is 16.
    /// </summary>
    int MaxConcurrency => 16;

    /// <summary>Whether the sink reads <see cref="EffectCertificate.Proof"/>, which in a group with keys costs each
    /// call a commit and a checkpoint. Read once. The default is true.</summary>
    bool UsesProofs => true;

    /// <summary>Applies effects in order. Unless the result is Applied, all of them are delivered again.</summary>
    /// <param name="batch">The effects. A sink that wraps another must pass on this object.</param>
    /// <param name="cancellationToken">Fires on a timeout, the loss of leadership, or the end of a drain. A call that
    /// ignores it is abandoned, and can then overlap its own retry.</param>
    /// <remarks>An exception counts as <see cref="DeliveryStatus.Failed"/>.</remarks>
    ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken);
}

/// <summary>The effects of one call to a sink, in order per key.</summary>
/// <remarks>Once a group has delivered to a <see cref="SqlEffectSink"/>, it also sends empty batches and delivered
/// effects to detect a restored database.</remarks>
public sealed class EffectBatch(IEnumerable<CertifiedEffect> effects)
    : ReadOnlyCollection<CertifiedEffect>([.. effects])
{
    internal const int EffectsMax = 1024;

    internal SinkDatabases? Databases { get; init; }

    /// <summary>Set if the effect was delivered at this count, and now only routes a check to its database.</summary>
    internal long? ProbedCount { get; init; }

    /// <summary>Lets the sink forget acknowledged effects.</summary>
    internal Horizon? Horizon { get; init; }
}

/// <summary>The backlog at one moment. An effect before <paramref name="AsOf"/> was acknowledged or discarded, unless
/// its key has a head and the effect is not before that head.</summary>
internal sealed record Horizon(EffectPosition AsOf, (string Key, EffectPosition Position)[] Heads);
