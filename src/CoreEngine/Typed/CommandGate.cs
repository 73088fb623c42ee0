using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Proposals;

namespace CoreEngine.Typed;

/// <summary>Lets only commands into a typed group's log that its members can read. Thread-safe.</summary>
/// <remarks>After a start it is closed until the replica has caught up and so knows the other members' releases. Typed
/// calls wait here until then, in order.</remarks>
internal abstract class CommandGate(int waitingMax)
{
    private readonly Lock _lock = new();
    private readonly Queue<Action<Refusal>> _waiting = new();
    private volatile bool _isOpen;
    private Refusal? _stopped;

    /// <summary>Replaces bytes that are no command, so that every release rejects the entry.</summary>
    internal static ReadOnlySpan<byte> Invalid => "\0CoreEngine: invalid command\0"u8;

    internal bool IsOpen => _isOpen;

    internal bool HasWaiting { get; private set; }

    /// <summary>A member runs a release whose commands differ.</summary>
    internal bool HasOtherReaders
    {
        get => Volatile.Read(ref field);
        private protected set => Volatile.Write(ref field, value);
    }

    /// <summary>Applying has allocated enough for the next proposer to measure the heap. A lost update only delays
    /// that.</summary>
    internal bool HasAllocated { get; set; }

    /// <summary>See <see cref="ICommandFormat{T}.Shape"/>.</summary>
    internal abstract byte[] Shape { get; }

    /// <summary>Why this release would misread the commands of a member, or null.</summary>
    internal string? Misreading { get; set; }

    /// <summary>Whether a member has announced the commands of a JSON context. Null before any announcement.</summary>
    internal bool? HasJsonContext { get; set; }

    /// <summary>Sets what the members read.</summary>
    internal abstract void SetReaders(CommandReaders readers);

    /// <summary>Sets the shape of the release that wrote the next commands of the log. Empty for this one.</summary>
    internal abstract void SetWriter(byte[] shape);

    /// <summary>Whether this release can apply the bytes without pausing.</summary>
    internal abstract bool CanRead(ReadOnlySpan<byte> command);

    /// <summary>Returns what to propose: the bytes, the form that all members read, or <see cref="Invalid"/>.</summary>
    internal abstract ReadOnlySpan<byte> Screen(ReadOnlySpan<byte> command, out Refusal refusal);

    /// <summary>Returns a command that this replica would write in one spelling of strings, in the other.</summary>
    /// <returns>Null for any other bytes.</returns>
    internal abstract byte[]? Respell(ReadOnlySpan<byte> command);

    /// <summary>Runs a call once the gate opens, or passes it the reason why it cannot run.</summary>
    internal void Defer(GroupContext group, Action<Refusal> call)
    {
        if (group.IsStopped(out Refusal refusal))
        {
            call(refusal);
            return;
        }

        (long deadlineNs, JobFence? job) = (CallDeadline.CurrentNs, JobFence.Current);
        Defer(outcome =>
        {
            using var deadline = new CallDeadline(deadlineNs);
            (JobFence? outer, JobFence.Current) = (JobFence.Current, job);
            call(outcome);
            JobFence.Current = outer;
        });
        group.Control.RequestArrived();
    }

    private void Defer(Action<Refusal> call)
    {
        Refusal refusal;
        lock (_lock)
        {
            if (!_isOpen && _stopped is null && _waiting.Count < waitingMax)
            {
                _waiting.Enqueue(call);
                HasWaiting = true;
                return;
            }

            refusal = _isOpen ? default : _stopped ?? new Refusal(RefusalCode.QueueFull, (ulong)waitingMax);
        }

        call(refusal);
    }

    /// <summary>Runs the waiting calls, before any that come later.</summary>
    internal void Open()
    {
        lock (_lock)
        {
            Release(default);
            _isOpen = true;
        }
    }

    /// <summary>Refuses the waiting calls, and if the group has stopped all later ones too.</summary>
    internal void Refuse(Refusal refusal, bool isFinal)
    {
        lock (_lock)
        {
            _stopped = isFinal ? refusal : _stopped;
            Release(refusal);
        }
    }

    private void Release(Refusal refusal)
    {
        while (_waiting.TryDequeue(out Action<Refusal>? call))
        {
            call(refusal);
        }

        HasWaiting = false;
        _waiting.TrimExcess();
    }
}

/// <param name="lenient">Reads and writes as 0.2.0.</param>
internal sealed class CommandGate<T>(ISerializer<T> lenient, Action<string, Exception> warn, int waitingMax)
    : CommandGate(waitingMax)
{
    private volatile ISerializer<T> _writer = StrictOf(lenient, CommandReaders.Any);

    private volatile Lazy<ISerializer<T>[]>? _spellings;

    /// <summary>Set while the log has the commands of another release.</summary>
    private volatile ISerializer<T>? _formerReader;

    /// <summary>Whether a full memory budget refuses a command.</summary>
    internal Predicate<T>? MayGrow { get; init; }

    /// <summary>Reads a command whole, or throws. It writes the shorter spelling, for a call that waits.</summary>
    internal ISerializer<T> Reader { get; } =
        StrictOf(lenient, CommandReaders.Any with { Spelling = Spelling.Preferred });

    /// <summary>The same for the next command of the log, which it reads as its writer meant it.</summary>
    internal ISerializer<T> LogReader => _formerReader ?? Reader;

    internal override byte[] Shape => (lenient as ICommandFormat<T>)?.Shape ?? [];

    internal override void SetReaders(CommandReaders readers)
    {
        _writer = StrictOf(lenient, readers);
        _spellings = lenient is ICommandFormat<T> format
            ? new(() => Array.ConvertAll(
                [Spelling.Former, Spelling.Compact], it => format.Strict(readers with { Spelling = it })))
            : null;
        HasOtherReaders = Shape is not []
            && readers.Members.Any(member => member.Shape is not [] && !member.Shape.AsSpan().SequenceEqual(Shape));
    }

    internal override void SetWriter(byte[] shape) =>
        _formerReader = shape is [] ? null : StrictOf(lenient, CommandReaders.Any with { Writer = shape });

    /// <exception cref="CommandRefusedException">A member would not read the command whole.</exception>
    internal void Serialize(T command, ArrayBufferWriter<byte> buffer) => _writer.Serialize(command, buffer);

    internal override bool CanRead(ReadOnlySpan<byte> command) =>
        command.SequenceEqual(Invalid) || TryRead(Reader, command, out _) is null;

    internal override ReadOnlySpan<byte> Screen(ReadOnlySpan<byte> command, out Refusal refusal)
    {
        refusal = default;
        if (TryRead(Reader, command, out T read) is not { } error)
        {
            return HasOtherReaders ? Fit(command, read, out refusal) : command;
        }

        if (TryRead(lenient, command, out _) is null)
        {
            warn("a proposal was refused, because its command would lose a part", error);
            refusal = new Refusal(RefusalCode.NotSerializable);
            return default;
        }

        warn("a proposal cannot be read back, so it will be rejected", error);
        return Invalid;
    }

    internal override byte[]? Respell(ReadOnlySpan<byte> command)
    {
        if (_spellings is not { } spellings || TryRead(Reader, command, out T read) is not null)
        {
            return null;
        }

        (ArrayBufferWriter<byte> one, ArrayBufferWriter<byte> other) = (new(), new());
        try
        {
            spellings.Value[0].Serialize(read, one);
            spellings.Value[1].Serialize(read, other);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // A member cannot read it, or the application's getter throws. So this replica would not write it.
            return null;
        }

        return command.SequenceEqual(one.WrittenSpan) ? other.WrittenSpan.ToArray()
            : command.SequenceEqual(other.WrittenSpan) ? one.WrittenSpan.ToArray()
            : null;
    }

    /// <returns>What the serializer threw, or null.</returns>
    internal static Exception? TryRead(ISerializer<T> serializer, ReadOnlySpan<byte> bytes, out T command)
    {
        try
        {
            command = serializer.Deserialize(bytes) ?? throw new FormatException("The command is null.");
            return null;
        }
        catch (Exception error)
        {
            // The application's serializer may throw anything; returned to the caller.
            command = default!;
            return error;
        }
    }

    /// <summary>Untyped calls bring bytes that nobody has compared with the other members' releases.</summary>
    private ReadOnlySpan<byte> Fit(ReadOnlySpan<byte> bytes, T command, out Refusal refusal)
    {
        var fitted = new ArrayBufferWriter<byte>();
        try
        {
            _writer.Serialize(command, fitted);
        }
        catch (CommandRefusedException refused)
        {
            refusal = refused.Refusal;
            return default;
        }

        refusal = default;
        return fitted.WrittenSpan.SequenceEqual(bytes) ? bytes : fitted.WrittenSpan;
    }

    private static ISerializer<T> StrictOf(ISerializer<T> serializer, CommandReaders readers) =>
        (serializer as ICommandFormat<T>)?.Strict(readers) ?? serializer;
}
