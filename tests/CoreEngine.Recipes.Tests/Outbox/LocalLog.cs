using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>A group of one backlog that commits at once, with a hook before and after each commit.</summary>
internal sealed class LocalLog : IOutboxLog
{
    private readonly Lock _gate = new();
    private ulong _index;

    public EffectSource Source { get; set; } = new(new ClusterId(1, 2), 1);

    internal EffectBacklog Backlog { get; private set; } = new();

    internal ulong Term { get; set; } = 1;

    internal ulong Stamp { get; set; }

    internal Action Step { get; set; } = () => { };

    internal int Pending => Backlog.Read((pending, _) => pending.Count);

    /// <summary>Emits texts such as "a1", whose first letter is the key.</summary>
    internal void Emit(params string[] texts)
    {
        lock (_gate)
        {
            foreach (string text in texts)
            {
                _ = Backlog.Emit(Next(), new(), new Effect(text[..1], System.Text.Encoding.UTF8.GetBytes(text)));
            }
        }
    }

    internal void Emit(Effect effect)
    {
        lock (_gate)
        {
            _ = Backlog.Emit(Next(), new(), effect);
        }
    }

    internal bool Apply(ControlCommand command)
    {
        lock (_gate)
        {
            return Backlog.Apply(ControlCommand.Parse(command.ToBytes())!, Next());
        }
    }

    /// <summary>Starts a new term from a snapshot, as another replica or a restored cluster would.</summary>
    internal void TakeOver(byte[]? snapshot = null) =>
        (Backlog, Term) = (EffectBacklog.Parse(snapshot ?? Backlog.ToBytes()), Term + 1);

    internal Task LeadAsync(IEffectSink sink, OutboxOptions options, CancellationToken lost) =>
        new DeliveryLoop(Backlog, this, new(sink, options), options, new("mail", null), Term).RunAsync(lost, default);

    /// <summary>Leads until a condition holds; by default, until nothing is pending.</summary>
    internal async Task LeadUntilAsync(IEffectSink sink, OutboxOptions options, Func<bool>? condition = null)
    {
        using var lost = new CancellationTokenSource();
        Task leading = LeadAsync(sink, options, lost.Token);
        await UntilAsync(condition ?? (() => Pending == 0));
        await lost.CancelAsync();
        await leading;
    }

    public Task<OutboxResult> ProposeAsync(ControlCommand command, CancellationToken cancellationToken)
    {
        Step();
        cancellationToken.ThrowIfCancellationRequested();
        bool isApplied = Apply(command);
        Step();
        cancellationToken.ThrowIfCancellationRequested();
        return Task.FromResult(new OutboxResult(isApplied ? CommandStatus.Applied : CommandStatus.Rejected));
    }

    public Task<(CommitProof? Proof, string? Error)> AttestAsync(
        ControlCommand.Attest command, CancellationToken cancellationToken) =>
        Task.FromResult<(CommitProof?, string?)>(default);

    private CommandContext Next() => new(++_index, Term, Stamp);
}
