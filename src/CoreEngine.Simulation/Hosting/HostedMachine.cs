using System.Buffers;
using CoreEngine.Typed;

namespace CoreEngine.Simulation.Hosting;

/// <summary>Wraps a user's state machine in a simulation. It sees only its own commands, and its invariant is checked
/// after each batch.</summary>
internal abstract class HostedMachine
{
    private readonly ArrayBufferWriter<byte> _records = new();
    private readonly BatchProgress _progress = new();

    internal abstract IStateMachine Machine { get; }

    /// <summary>The first violation of the user's invariant; null while it holds.</summary>
    internal string? Error { get; private set; }

    /// <summary>A typed state machine's own digest covers only its rejections, so this adds the hash of its state.
    /// </summary>
    internal ulong Digest
    {
        get
        {
            IComparableState? view = (Machine as IReleasedMachine)?.CaptureComparable();
            using var owned = view as System.IDisposable;

            // Different bytes stop no real replica, because its state may be equal. They still make it Degraded.
            StateSummary summary = view?.Hash(default) ?? default;
            return Machine.StateDigest ^ (summary.IsConclusive || summary.IsOfBytes ? summary.Hash : 0);
        }
    }

    /// <summary>Unwraps a batch of commands and applies it to the state machine.</summary>
    internal void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        int count = CommandEnvelope.Unseal(batch, _records);
        if (count > 0)
        {
            var opened = new CommittedBatch(_records.WrittenSpan, batch.First, batch.Count, _progress);
            Machine.Apply(opened, ref replies);
            Error ??= Judge();
        }
    }

    private protected abstract string? Judge();
}

/// <inheritdoc/>
internal sealed class HostedMachine<TMachine>(TMachine machine, System.Func<TMachine, string?>? invariant)
    : HostedMachine
    where TMachine : class, IStateMachine
{
    internal override IStateMachine Machine => machine;

    private protected override string? Judge() => invariant?.Invoke(machine);
}
