using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>A state machine whose effects an <see cref="OutboxDispatcher"/> delivers.</summary>
public interface IOutboxMachine : IStateMachine
{
    /// <summary>The backlog. Replace it only in <see cref="IStateMachine.RestoreAsync"/>.</summary>
    EffectBacklog Backlog { get; }

    Func<ReadOnlySpan<byte>, bool>? IStateMachine.ReservedCommands => ControlCommand.IsControl;
}

/// <summary>The outbox's part of a replicated state. Use it directly in a state machine that handles raw commands;
/// <see cref="OutboxStateMachine{TState, TCommand, TReply}"/> does so for typed ones.</summary>
public sealed class EffectBacklog
{
    private const byte SnapshotVersion = 1;

    /// <summary>The leader's dispatcher reads while commands are applied.</summary>
    private readonly Lock _gate = new();
    private readonly PendingEffects _pending = new();
    private readonly DeliveryHistory _history = new();

    /// <summary>Above every effect so far, and not above any future one. Every change raises it.</summary>
    private EffectPosition _next;

    /// <summary>Not replicated: what the local dispatcher has yet to look at.</summary>
    private (HashSet<string> Keys, Action Wake)? _watcher;

    /// <summary>Not replicated: the limits of the latest <see cref="Emit"/>.</summary>
    private OutboxLimits? _latestLimits;

    /// <summary>A hash of the backlog, to include in <see cref="IStateMachine.StateDigest"/>.</summary>
    public ulong Digest => unchecked((_pending.Digest * 31) + _history.Digest + _next.Index);

    internal long SinkCount => Read(static (_, history) => history.SinkCount);

    /// <summary>Not replicated: the limits of this replica's typed state machine. Null for a raw one.</summary>
    internal OutboxLimits? ConfiguredLimits { get; set; }

    /// <summary>The limits to report by. A raw state machine has no headroom, and none until it emits.</summary>
    internal OutboxLimits? Limits =>
        ConfiguredLimits ?? (_latestLimits is { } raw ? raw with { HeadroomEffects = 1, HeadroomBytes = 1 } : null);

    /// <summary>Reads the output of <see cref="ToBytes"/>.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a backlog.</exception>
    public static EffectBacklog Parse(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        reader.Require(reader.ReadByte() == SnapshotVersion);
        var backlog = new EffectBacklog { _next = EffectPosition.Read(ref reader) };
        EffectPosition previous = default;
        for (int left = reader.ReadCount(); left > 0 && !reader.HasFailed; left--)
        {
            var effect = StoredEffect.Read(ref reader);
            reader.Require(effect.Position > previous && effect.Position < backlog._next);
            previous = effect.Position;
            if (!reader.HasFailed)
            {
                backlog._pending.Add(effect);
            }
        }

        backlog._history.Read(ref reader);
        return reader.IsComplete ? backlog : throw new InvalidDataException(
            "The snapshot holds no outbox of a known version. Open the group with the state machine that wrote it.");
    }

    /// <summary>Serializes the backlog for a snapshot. Equal backlogs give equal bytes.</summary>
    public byte[] ToBytes() => Capture()();

    /// <summary>Applies an entry if it is one of the outbox's own commands. Call it first for every entry.</summary>
    /// <returns>False if the entry is the application's.</returns>
    public bool TryApply(in CommittedEntry entry, ref ReplyWriter replies)
    {
        if (!entry.Command.StartsWith(ControlCommand.Prefix))
        {
            return false;
        }

        bool isApplied = ControlCommand.Parse(entry.Command) is { } command
            && Apply(command, new CommandContext(entry.Index, entry.Term, entry.Stamp));
        replies.Reply(entry, [(byte)(isApplied ? CommandStatus.Applied : CommandStatus.Rejected)]);
        return true;
    }

    /// <summary>Stores copies of all the effects, or none. Call it in Apply, and change the application's state only if
    /// it returns <see cref="OutboxRefusal.None"/>.</summary>
    /// <param name="context">The index and term of the entry that is being applied.</param>
    /// <param name="limits">Must be the same on every replica and in every replay of this entry.</param>
    /// <param name="effects">The effects, in order.</param>
    public OutboxRefusal Emit(CommandContext context, OutboxLimits limits, params ReadOnlySpan<Effect> effects)
    {
        ArgumentNullException.ThrowIfNull(limits);
        _latestLimits = limits;
        long bytes = 0;
        foreach (Effect effect in effects)
        {
            if (CheckKey(limits, effect.Key) is var refused and not OutboxRefusal.None)
            {
                return refused;
            }

            bytes += effect.Bytes;
        }

        OutboxRefusal refusal = CheckCapacity(limits, effects.Length, bytes);
        if (refusal == OutboxRefusal.None)
        {
            Store(context, effects);
        }

        return refusal;
    }

    /// <summary>Copies only references. The result sorts and serializes them, at any later time.</summary>
    internal Func<byte[]> Capture()
    {
        (EffectPosition next, StoredEffect[] effects, DeliveryHistory delivered) =
            Read((pending, history) => (_next, pending.All.ToArray(), history.Copy()));
        return () =>
        {
            var writer = new ArrayBufferWriter<byte>();
            writer.WriteByte(SnapshotVersion);
            next.Write(writer);
            writer.WriteCount(effects.Length);
            foreach (StoredEffect effect in effects.OrderBy(static it => it.Position))
            {
                effect.Write(writer);
            }

            delivered.Write(writer);
            return writer.WrittenSpan.ToArray();
        };
    }

    /// <summary>Stores the effects of a command that was admitted, whatever the limits.</summary>
    /// <param name="copies">False if nobody else has the payloads.</param>
    internal void Store(CommandContext context, ReadOnlySpan<Effect> effects, bool copies = true)
    {
        long emittedMs = context.Stamp == 0 ? StoredEffect.NowMs : (long)(context.Stamp >> 16);
        lock (_gate)
        {
            foreach (Effect effect in effects)
            {
                var position = EffectPosition.Max(_next, new(context.Term, context.Index, 0));
                ReadOnlyMemory<byte> payload = copies ? effect.Payload.ToArray() : effect.Payload;
                var copy = new Effect(Effect.WellFormed(effect.Key), payload);
                var stored = new StoredEffect(position, copy) { EmittedMs = emittedMs };
                _pending.Add(stored);
                _next = position.Successor;
                Notify(stored.Key);
            }
        }
    }

    /// <summary>Whether it holds twice the limits, where even commands that promise to emit nothing must wait.
    /// </summary>
    internal bool IsOverrun(OutboxLimits limits) =>
        _pending.Count >= 2L * limits.MaxEffects || _pending.Bytes >= 2L * limits.MaxBytes;

    /// <summary>Looks only at earlier commands, so a command that may begin to emit under a key may finish.</summary>
    internal OutboxRefusal CheckKey(OutboxLimits limits, string? key) =>
        key is null ? OutboxRefusal.MissingKey
        : limits.HasShare && _pending.QueueOf(Effect.WellFormed(key)) is { } queue && limits.IsFull(queue)
            ? OutboxRefusal.KeyFull
            : OutboxRefusal.None;

    internal OutboxRefusal CheckCapacity(OutboxLimits limits, int effects, long bytes) =>
        effects == 0 ? OutboxRefusal.None
        : effects > limits.MaxEffects || bytes > limits.MaxBytes ? OutboxRefusal.TooLarge
        : _pending.Count + effects > limits.MaxEffects || _pending.Bytes + bytes > limits.MaxBytes
            ? OutboxRefusal.BacklogFull
            : OutboxRefusal.None;

    /// <returns>False if the command is out of date and changed nothing.</returns>
    internal bool Apply(ControlCommand command, CommandContext context)
    {
        lock (_gate)
        {
            var epoch = new DispatcherEpoch(context.Term, _history.Rewinds);
            switch (command)
            {
                case ControlCommand.Report report when report.Epoch == epoch:
                    Record(report);
                    break;
                case ControlCommand.Rewind rewind when rewind.Epoch == epoch:
                    Rewind(rewind);
                    break;
                case ControlCommand.Unpark unpark when _pending.Find(unpark.Position) is { Parking: not null } parked:
                    Unpark(parked, unpark.Discards);
                    break;
                case ControlCommand.AcceptLoss accept when _history.Lost is { Count: > 0 } it && it.Last == accept.Last:
                    _history.Lost = default;
                    break;
                default:
                    return command is ControlCommand.Attest attest && attest.Epoch == epoch;
            }

            _next = new(context.Term, context.Index, 0);
            return true;
        }
    }

    /// <summary>Runs a function, from any thread, while nothing changes.</summary>
    internal T Read<T>(Func<PendingEffects, DeliveryHistory, T> read)
    {
        lock (_gate)
        {
            return read(_pending, _history);
        }
    }

    /// <inheritdoc cref="Read{T}"/>
    internal T Read<TArgument, T>(TArgument argument, Func<TArgument, PendingEffects, T> read)
    {
        lock (_gate)
        {
            return read(argument, _pending);
        }
    }

    internal Horizon CaptureHorizon() =>
        Read((pending, _) => new Horizon(_next, [.. pending.Heads.Select(static head => (head.Key, head.Position))]));

    /// <summary>Starts to collect changed keys, beginning with all keys; or stops, if the argument is null.</summary>
    internal void Watch(Action? wake)
    {
        lock (_gate)
        {
            _watcher = wake is null ? null : ([.. _pending.Heads.Select(static head => head.Key)], wake);
        }
    }

    internal string[] TakeChangedKeys()
    {
        lock (_gate)
        {
            string[] keys = [.. _watcher!.Value.Keys];
            _watcher.Value.Keys.Clear();
            return keys;
        }
    }

    private void Record(ControlCommand.Report command)
    {
        foreach (DeliveryReport report in command.Reports)
        {
            if (_pending.Find(report.Position) is not { } effect)
            {
                continue;
            }

            if (report.Parking is null)
            {
                Acknowledge(effect.Key, report);
            }
            else
            {
                _pending.SetParking(effect, report.Parking);
            }

            Notify(effect.Key);
        }

        _history.Trim(command.RetainedEffects, command.RetainedBytes, command.Pins);
    }

    private void Acknowledge(string key, DeliveryReport report)
    {
        while (_pending.HeadOf(key) is { } head && head.Position <= report.Position)
        {
            _pending.Remove(head);
            if (report.SinkCount > 0)
            {
                _history.Add(head with { Parking = null, SinkCount = report.SinkCount });
            }
        }
    }

    private void Rewind(ControlCommand.Rewind command)
    {
        foreach (StoredEffect effect in _history.Rewind(command.SinkCount, command.Oldest))
        {
            _pending.Add(effect);
            Notify(effect.Key);
        }
    }

    private void Unpark(StoredEffect effect, bool discards)
    {
        if (discards)
        {
            _pending.Remove(effect);
        }
        else
        {
            _pending.SetParking(effect, null);
        }

        Notify(effect.Key);
    }

    private void Notify(string key)
    {
        if (_watcher is var (keys, wake) && keys.Add(key) && keys.Count == 1)
        {
            wake();
        }
    }
}
