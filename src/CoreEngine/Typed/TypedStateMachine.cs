using System;
using System.Buffers;
using System.Numerics;
using System.Threading;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;

namespace CoreEngine;

/// <summary>The base of all typed state machines. Derive from one of its subclasses.</summary>
public abstract partial class TypedStateMachine<TCommand, TReply> : IReleasedMachine
{
    private const string Undecodable = "The command cannot be decoded. See the replica's log.";

    private readonly ArrayBufferWriter<byte> _reply = new();
    private readonly ISerializer<TReply> _replies;
    private readonly CommandRandom _random = new();
    private readonly ApplyCursor _cursor = new();
    private RecentOutcomes? _outcomes;
    private ulong _groupId;
    private Predicate<CommandContext>? _skips;
    private Action<string>? _warn;
    private long _serializerErrors;

    /// <summary>A command from before strict mode has been read, so the log's format is known.</summary>
    private bool _hasReadOldCommand;

    private protected TypedStateMachine(ISerializer<TCommand> commands, ISerializer<TReply> replies)
    {
        ArgumentNullException.ThrowIfNull(commands);
        ArgumentNullException.ThrowIfNull(replies);
        _replies = replies;
        CommandSerializer = commands;
        ReplySerializer = (replies as IJsonFormat<TReply>)?.ForReplies(() => Rules) ?? replies;
        ReplyForm? form = replies is Codec<TReply> codec ? new(codec.Describe(new(JsonUse.Reply))) : null;
        FormOf = _ => form;
    }

    /// <summary>The group's application version at the applied index. Use it in queries.</summary>
    public int ActiveApplicationVersion => Rules.Version;

    int IReleasedMachine.Version => ApplicationVersion;

    ApplyRules ITypedMachine.Rules
    {
        get => Rules;
        set => Rules = value;
    }

    long ITypedMachine.CommandBytes => Volatile.Read(ref _cursor.CommandBytes);

    long ITypedMachine.AllocatedBytes => Volatile.Read(ref _cursor.AllocatedBytes);

    CommandContext? IReleasedMachine.Failed => Current;

    bool IReleasedMachine.HasRestoredOwnLayout => HasRestoredOwnLayout;

    object? IReleasedMachine.Methods => Methods;

    string? IReleasedMachine.Wait => Wait;

    RecentOutcomes? IReleasedMachine.Outcomes
    {
        get => _outcomes;
        set => _outcomes = value;
    }

    /// <summary>Gives null for a reply that the application's serializer may write in several ways.</summary>
    internal Func<TReply, ReplyForm?> FormOf { get; set; }

    internal object? Methods { get; set; }

    internal ISerializer<TCommand> CommandSerializer { get; }

    internal ISerializer<TReply> ReplySerializer { get; }

    /// <summary>The rules for the commands that are being applied, or the snapshot that is being captured.</summary>
    internal ApplyRules Rules { get; set; }

    /// <summary>Replaced when the state machine joins a group.</summary>
    internal CommandGate<TCommand> Gate
    {
        get => field ??= new(CommandSerializer, Warn, waitingMax: 0);
        private set;
    }

    /// <summary>The highest version of the application's behaviour that this release implements. The default is 0.
    /// </summary>
    /// <remarks>Read once. The group's version rises at one index after all members have declared a higher one, and
    /// never falls. Use <see cref="CommandContext.ApplicationVersion"/> to change what a command does.</remarks>
    protected virtual int ApplicationVersion => 0;

    /// <summary>Whether this instance has been opened in a group, after which only the engine may change it.</summary>
    protected bool WasOpenedInGroup => _warn is not null;

    /// <summary>For layers whose effect differs between releases of the engine: 0 while a member may run 0.2.0, 1 while
    /// one may run 0.3.0, and then 2. It is the same on every replica at each entry.</summary>
    protected int RulesLevel => !Rules.IsStrict ? 0 : Rules.KeepsOldSql ? 1 : 2;

    /// <summary>A hash of the indexes of rejected commands. It exposes a replica that rejects what the others apply.
    /// </summary>
    private protected ulong RejectionDigest { get; set; }

    private protected virtual bool HasRestoredOwnLayout => false;

    /// <summary>The command that has been decoded and has no reply yet.</summary>
    private protected CommandContext? Current
    {
        get => _cursor.Current;
        set => _cursor.Current = value;
    }

    private protected virtual string? Wait => null;

    CommandGate IReleasedMachine.Attach(Action<string> warn, Predicate<CommandContext> skips, int waitingMax)
    {
        RecordInitialState();
        (_warn, _skips, Rules, Current) = (warn, skips, default, null);
        return Gate = new(CommandSerializer, Warn, waitingMax) { MayGrow = MayGrow };
    }

    void IReleasedMachine.SeedRandom(ulong groupId) => _groupId = groupId;

    void IReleasedMachine.VerifyRelease()
    {
        RecordInitialState();
        VerifyRelease();
    }

    void IReleasedMachine.Raise(in VersionRise rise)
    {
        if (RowState?.TryRaiseInstance(rise) != false)
        {
            Raise(rise);
        }
    }

    IComparableState? IReleasedMachine.CaptureComparable() => CaptureComparable();

    FieldSummary? IReleasedMachine.HashFields() => HashFields();

    /// <summary>Runs once on every replica, at the index where the group's version rises. It must be deterministic,
    /// and an exception stops the group.</summary>
    /// <param name="previousVersion">The group's version until now. Versions in between may have been left out.</param>
    /// <param name="context">The position in the log, with the new version.</param>
    protected virtual void OnVersionRaised(int previousVersion, CommandContext context)
    {
    }

    /// <summary>Whether a full memory budget refuses the command. It runs on the proposer's thread.</summary>
    private protected virtual bool MayGrow(TCommand command) => false;

    private protected virtual IComparableState? CaptureComparable() =>
        ((IStateMachine)this).Capture() as IComparableState;

    private protected virtual FieldSummary? HashFields() => null;

    /// <summary>Before the first command. Repeating the call changes nothing.</summary>
    private protected virtual void RecordInitialState()
    {
    }

    private protected virtual void VerifyRelease()
    {
    }

    private protected virtual void Raise(in VersionRise rise)
    {
        (ulong index, ulong term, ulong stamp) = rise.Context;
        OnVersionRaised(rise.PreviousVersion, rise.Context with { Random = ContextOf(index, term, stamp).Random });
    }

    /// <remarks>The constructor with parameters would allocate a generator.</remarks>
    private protected CommandContext ContextOf(ulong index, ulong term, ulong stamp) => new()
    {
        Index = index,
        Term = term,
        Stamp = stamp,
        ApplicationVersion = Rules.Version,
        Random = _random.Start(_groupId, index, term, stamp, Rules.Secret),
    };

    /// <param name="rejection">If the result is false, the reply, valid until the next command.</param>
    /// <exception cref="UnreadableCommandException">Other replicas may apply the command.</exception>
    private protected bool TryDecode(
        scoped ReadOnlySpan<byte> bytes,
        scoped in CommandContext context,
        out TCommand command,
        out ReadOnlySpan<byte> rejection)
    {
        command = default!;
        rejection = default;
        _cursor.CommandBytes += EscapedSize.Of(bytes);
        if (_skips?.Invoke(context) == true)
        {
            _warn?.Invoke($"skipped the command at index {context.Index}, as SkipCommands says");
            bool wasRejected = !Rules.IsStrict && !Gate.CanRead(bytes);
            rejection = Reject(context.Index, wasRejected ? Undecodable : "An operator skipped the command.");
            return false;
        }

        bool isRejected = bytes.SequenceEqual(CommandGate.Invalid);
        Exception? error = isRejected ? new FormatException("Its proposer could not read it, and has logged why.")
            : !Rules.IsStrict ? ReadOld(bytes, out command, out isRejected)
            : Gate.Misreading is { } misreading ? new FormatException(misreading)
            : CommandGate<TCommand>.TryRead(Gate.LogReader, bytes, out command);
        if (error is null)
        {
            Current = context;
            return true;
        }

        if (!isRejected || IsLocalFailure(error))
        {
            Current = context;
            throw new UnreadableCommandException(
                $"this release cannot read the command at index {context.Index} whole: {error.Message}", error);
        }

        Warn($"rejected an undecodable command at index {context.Index}", error);
        rejection = Reject(context.Index, Undecodable);
        return false;
    }

    /// <returns>The reply's bytes, valid until the next command.</returns>
    private ReadOnlySpan<byte> Encode(TReply reply, ulong index)
    {
        Current = null;
        try
        {
            ReplyCodec.WriteStatus(_reply, CommandStatus.Applied);
            ReplySerializer.Serialize(reply, _reply);
            return _reply.WrittenSpan;
        }
        catch (Exception error) when (!IsLocalFailure(error))
        {
            // A reply that cannot be serialized fails only its call. The error is logged.
            Warn($"cannot serialize the reply at index {index}", error);
            const string Text = "The command was applied, but its reply cannot be serialized. ";
            string cause = error is UnserializableException ? error.Message : "See the replica's log.";
            return ReplyCodec.WriteError(_reply, CommandStatus.ReplyLost, Text + cause);
        }
    }

    /// <inheritdoc cref="Encode"/>
    private protected ReadOnlySpan<byte> Reject(ulong index, string reason)
    {
        Current = null;
        RejectionDigest = unchecked((RejectionDigest + index) * 0x9E3779B97F4A7C15);
        return ReplyCodec.WriteError(_reply, CommandStatus.Rejected, reason);
    }

    /// <inheritdoc cref="Encode"/>
    /// <remarks>Until the group has its secret, a member may run 0.6.0, which reads only the text.</remarks>
    private protected ReadOnlySpan<byte> Reject(ulong index, Exception rejection)
    {
        ReadOnlySpan<byte> text = Reject(index, rejection.Message);
        return Rules.Secret is null ? text : ReplyCodec.WriteFailure(_reply, rejection);
    }

    /// <summary>Ends a command that has run.</summary>
    /// <inheritdoc cref="Encode"/>
    private protected ReadOnlySpan<byte> Conclude(scoped in CommandContext context, TReply reply, bool isReplyWanted)
    {
        Current = null;
        ReplyForm? form = _outcomes is null ? null : FormOf(reply);
        ReadOnlySpan<byte> bytes = isReplyWanted || form is not null ? Encode(reply, context.Index) : default;
        _outcomes?.Add(context, bytes, form);
        return bytes;
    }

    /// <summary>Ends a command that was rejected.</summary>
    private protected ReadOnlySpan<byte> Conclude(scoped in CommandContext context, ReadOnlySpan<byte> rejection)
    {
        _outcomes?.Add(context, rejection, null);
        return rejection;
    }

    /// <summary>For a state machine that keeps its state in memory.</summary>
    private protected void ApplyAll(
        in CommittedBatch batch, ref ReplyWriter replies, Func<TCommand, CommandContext, TReply> apply)
    {
        long allocated = GC.GetAllocatedBytesForCurrentThread();
        var ahead = new Typed.Rows.RowPreloader(batch.Records);
        foreach (CommittedEntry entry in batch)
        {
            RowState?.Preload(ref ahead, entry.Index);
            if (RowState is not { } rows || !TryApplyResult(rows, entry, ref replies))
            {
                replies.ReplyTyped(entry, ApplyOne(entry, replies.IsWanted, apply));
            }
        }

        EndResults(batch.First + (ulong)batch.Count - 1);

        // A small command can add much to the state, so its size alone would not pace the measurements.
        long before = _cursor.AllocatedBytes;
        _cursor.AllocatedBytes += GC.GetAllocatedBytesForCurrentThread() - allocated;
        if (_cursor.AllocatedBytes / HeapBudget.SampleBytes != before / HeapBudget.SampleBytes)
        {
            Gate.HasAllocated = true;
        }
    }

    /// <summary>Before strict mode, a log does not tell a command that was rejected as unreadable from one that this
    /// release misnames. A replicated class rejects only what is no JSON, in a log whose other commands are.</summary>
    private Exception? ReadOld(ReadOnlySpan<byte> bytes, out TCommand command, out bool isRejected)
    {
        isRejected = true;
        if (CommandSerializer is not IJsonFormat<TCommand>)
        {
            return CommandGate<TCommand>.TryRead(CommandSerializer, bytes, out command);
        }

        // An unknown member may be one that 0.2.0 ignored, but also a forgotten parameter.
        Exception? loss = CommandGate<TCommand>.TryRead(Gate.Reader, bytes, out command);
        Exception? error = loss is null ? null : CommandGate<TCommand>.TryRead(CommandSerializer, bytes, out _) ?? loss;

        // In a simulation or inside another state machine, nothing screens proposals and nothing could skip one.
        isRejected = !WasOpenedInGroup || (error is FormatException && _hasReadOldCommand);
        _hasReadOldCommand |= error is null;
        return error;
    }

    private ReadOnlySpan<byte> ApplyOne(
        scoped in CommittedEntry entry, bool isReplyWanted, Func<TCommand, CommandContext, TReply> apply)
    {
        ulong index = entry.Index;
        CommandContext context = ContextOf(index, entry.Term, entry.Stamp);
        if (!TryDecode(entry.Command, context, out TCommand command, out ReadOnlySpan<byte> undecodable))
        {
            return Conclude(context, undecodable);
        }

        try
        {
            return Conclude(context, apply(command, context), isReplyWanted);
        }
        catch (CommandRejectedException rejection)
        {
            return Conclude(context, Reject(index, rejection));
        }
    }

    /// <summary>Other replicas may not have this failure, so skipping the command would make them diverge.</summary>
    private static bool IsLocalFailure(Exception error) => error is OutOfMemoryException or TypeLoadException
        or TypeInitializationException or MissingMemberException or System.IO.FileNotFoundException
        or System.IO.FileLoadException;

    private protected void LogWarning(string text) => _warn?.Invoke(text);

    private void Warn(string what, Exception error)
    {
        long count = Interlocked.Increment(ref _serializerErrors);
        if (count <= 16 || BitOperations.IsPow2(count))
        {
            _warn?.Invoke($"{what} (serializer error {count}): {error.Message}");
        }
    }
}
