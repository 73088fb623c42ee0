using System;
using System.Collections.Generic;
using System.IO;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Recipes.Outbox;

/// <summary>The first byte of a transaction's effects.</summary>
internal enum EffectsKind : byte
{
    /// <summary><c>(string(key) bytes(payload))*</c></summary>
    Emitted,

    /// <summary>The output of <see cref="EffectBacklog.ToBytes"/>.</summary>
    Backlog,
}

/// <summary>Connects a transactional class's backlog to its rows.</summary>
/// <param name="record">Is shown the effects that have been stored.</param>
/// <param name="replace">Gives the machine another backlog.</param>
internal sealed class TransactionalBacklog(
    IOutboxMachine machine, OutboxLimits limits, Action<List<Effect>> record, Action<EffectBacklog> replace)
    : IRowEffects
{
    /// <summary>Makes the backlog and <see cref="Applied"/> change together, so that no effect counts twice.</summary>
    internal Lock Gate { get; } = new();

    /// <summary>The backlog has the effects of every transaction whose basis is below this.</summary>
    internal ulong Applied { get; private set; }

    internal EffectBacklog Backlog => machine.Backlog;

    internal OutboxLimits Limits => limits;

    public bool Owns(ReadOnlySpan<byte> command) => ControlCommand.IsControl(command);

    public CommandStatus ApplyOwn(in CommittedEntry entry) =>
        ControlCommand.Parse(entry.Command) is { } command && Backlog.Apply(command, ContextOf(entry))
            ? CommandStatus.Applied
            : CommandStatus.Rejected;

    public void Store(ReadOnlySpan<byte> effects, ulong basis, in CommittedEntry entry)
    {
        if (effects[0] == (byte)EffectsKind.Backlog)
        {
            // Replicas differ only if a command that they all ran was not deterministic. The leader's own backlog is
            // equal, and must stay the object that its dispatcher watches.
            if (!effects[1..].SequenceEqual(Backlog.ToBytes()))
            {
                Restore(effects[1..]);
            }

            return;
        }

        var reader = new WireReader(effects[1..]);
        List<Effect> emitted = [];
        while (!reader.IsComplete)
        {
            var effect = new Effect(reader.ReadString(), reader.ReadBytes().ToArray());
            emitted.Add(reader.HasFailed ? throw new InvalidDataException("An effect is malformed.") : effect);
        }

        lock (Gate)
        {
            Backlog.Store(ContextOf(entry), CollectionsMarshal.AsSpan(emitted), copies: false);
            Applied = basis + 1;
        }

        record(emitted);
    }

    public IEffectDraft CreateDraft() => new EffectDraft(this);

    public Func<byte[]> Capture() => Backlog.Capture();

    public void Restore(ReadOnlySpan<byte> backlog)
    {
        var restored = EffectBacklog.Parse(backlog);
        restored.ConfiguredLimits = limits;
        lock (Gate)
        {
            replace(restored);
            Applied = 0;
        }
    }

    private static CommandContext ContextOf(in CommittedEntry entry) =>
        new() { Index = entry.Index, Term = entry.Term, Stamp = entry.Stamp };
}
