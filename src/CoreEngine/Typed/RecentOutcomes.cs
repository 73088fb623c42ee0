using System;
using CoreEngine.Apply;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed;

/// <summary>The outcomes of a state machine's latest commands, which other runs of these commands must repeat.
/// </summary>
/// <remarks>The state machine's thread adds them, and the shard's thread reads them between two batches.</remarks>
/// <param name="earlier">The <see cref="Ring"/> of the previous start, or null.</param>
internal sealed class RecentOutcomes(IReleasedMachine machine, CommandOutcome[]? earlier)
{
    private const int Window = CommandOutcome.Window;

    // A reply may show nothing of what its command did, so the state's small fields are hashed too. The budget for that
    // covers a burst of 64 commands for a tiny state, and then eight in each second.
    private const long HashOverheadBytes = 8 * 1024;
    private const long BudgetBytesMax = 512 * 1024;
    private const long BudgetBytesPerMs = 64;

    private readonly IVotingMachine? _database = machine as IVotingMachine;

    /// <summary>By the commands' timestamps, in milliseconds: when the budget is whole again.</summary>
    private long _refilledAt;
    private ulong? _build;

    /// <summary>By index, modulo the window. The outcome of another entry in a slot matches nothing.</summary>
    internal CommandOutcome[] Ring { get => field ??= new CommandOutcome[Window]; private set; } =
        earlier is null ? null! : [.. earlier];

    /// <summary>The group votes on each outcome before the state machine commits it.</summary>
    internal bool AreVotedOn => _database is not null;

    /// <summary>What a replay must repeat. Null once it is over, and for a database, which replays almost nothing.
    /// </summary>
    internal CommandOutcome[]? Recorded { get; set; } = machine is IPersistentStateMachine ? null : earlier;

    /// <summary>The first command that did not repeat its recorded outcome, and that outcome.</summary>
    internal (ulong Index, CommandOutcome Outcome)? Difference { get; private set; }

    /// <summary>From this index on, the commands that this start has run have no recorded outcome.</summary>
    internal ulong UnrecordedFrom { get; private set; } = ulong.MaxValue;

    /// <summary>The index of the last command; 0 if none has run on this state.</summary>
    internal ulong Last { get; private set; }

    /// <summary>May be from an earlier start, or of another entry.</summary>
    internal CommandOutcome this[ulong index] => Ring[index % Window];

    /// <summary>The entry that this start has last run in each slot of the ring.</summary>
    private ulong[] Indexes => field ??= new ulong[Window];

    /// <summary>The outcome that this start has computed for an entry, or the default.</summary>
    internal CommandOutcome Computed(ulong index) => Indexes[index % Window] == index ? this[index] : default;

    /// <summary>A snapshot has replaced the state.</summary>
    internal void Reset(bool wasDoubtful) =>
        (Last, Difference, UnrecordedFrom, Ring) = (0, null, ulong.MaxValue, wasDoubtful ? null! : Ring);

    /// <summary>Call it right after the command. A database may run the commands of a batch again.</summary>
    /// <param name="reply">Begins with its status. Empty if it was not serialized.</param>
    /// <param name="form">Null if the application's serializer may write equal replies differently.</param>
    internal void Add(in CommandContext context, ReadOnlySpan<byte> reply, ReplyForm? form)
    {
        ulong index = context.Index;
        CommandOutcome before = Recorded?[index % Window] ?? default;
        bool isRecorded = Recorded is not null && before.IsOf(index, context.Stamp);
        Fingerprint result = reply switch
        {
            [(byte)CommandStatus.Rejected, ..] => Fingerprint.Rejection,
            [(byte)CommandStatus.Applied, .. var json] when form is not null && reply.Length <= Limits.ReplyBytesMax =>
                form.Hash(json),
            _ => default,
        };
        long nowMs = (long)(context.Stamp >> 16);
        bool hashes = isRecorded ? before.State != default : _refilledAt - nowMs < BudgetBytesMax / BudgetBytesPerMs;
        (Fingerprint state, Fingerprint statements, ulong history) =
            _database?.TakeChanges() ?? (hashes ? HashState(nowMs) : default, default, 0);
        result = WithStatements(result, statements);

        // A database has undone a rejected command. After other rejections, the same entry is another command.
        state = _database is not null && result == Fingerprint.Rejection ? default : state;
        var outcome = CommandOutcome.Of(index, context.Stamp ^ history, result, state);
        (Ring[index % Window], Indexes[index % Window], Last) = (outcome, index, index);
        UnrecordedFrom = isRecorded ? index + 1 : ulong.Min(UnrecordedFrom, index);
        if (isRecorded && outcome.DiffersFrom(before))
        {
            Difference ??= (index, before);
        }
    }

    /// <summary>Another build may word its statements differently, so only its rows remain comparable.</summary>
    private Fingerprint WithStatements(Fingerprint reply, Fingerprint statements) =>
        statements == default || reply == Fingerprint.Rejection
            ? reply
            : Fingerprint.Of(
                JsonTree.Mix(_build ??= MachineBuild.Of(machine), reply.Format ^ statements.Format),
                reply.Hash ^ statements.Hash);

    private Fingerprint HashState(long nowMs)
    {
        if (machine.HashFields() is not { } state)
        {
            _refilledAt = long.MaxValue;
            return default;
        }

        _refilledAt = long.Max(_refilledAt, nowMs) + ((state.Bytes + HashOverheadBytes) / BudgetBytesPerMs);
        return Fingerprint.OfState(
            state.Format, JsonTree.Mix(state.Hash, ((IStateMachine)machine).StateDigest), state.IsWhole);
    }
}
