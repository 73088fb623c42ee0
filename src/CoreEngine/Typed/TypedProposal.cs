using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Proposals;
using CoreEngine.Threading;

namespace CoreEngine.Typed;

/// <summary>A pooled call that receives a proposal's reply and decodes it when the caller takes the result.</summary>
/// <remarks>A pooled async method would be shorter, but it is recycled when a caller reads its result too early, and
/// would then deliver that reply to another caller. A call that is cancelled or never awaited is not reused.</remarks>
internal sealed class TypedProposal<TReply> : GrowableReply, IValueTaskSource<CommandResult<TReply>>
{
    private const int PooledPerThreadMax = 256;

    [ThreadStatic]
    private static Stack<TypedProposal<TReply>>? _pool;

    private readonly Action _resume;
    private ISerializer<TReply>? _serializer;
    private Action<object?>? _continuation;
    private object? _state;
    private short _version;
    private bool _hasKey;
    private ValueTask<Receipt> _pending;

    private TypedProposal() => _resume = Resume;

    /// <summary>Names the member for which the command was refused. Set before the call completes.</summary>
    internal string? Error { get; set; }

    [SuppressMessage("Reliability", "CA2000", Justification = "it holds only managed memory")]
    internal static TypedProposal<TReply> Rent(ISerializer<TReply> serializer, bool hasKey = false)
    {
        TypedProposal<TReply> call = _pool is { Count: > 0 } pool ? pool.Pop() : new();
        call._serializer = serializer;
        call._hasKey = hasKey;
        return call;
    }

    internal ValueTask<CommandResult<TReply>> Wrap(in ValueTask<Receipt> pending)
    {
        _pending = pending;
        return new(this, _version);
    }

    public ValueTaskSourceStatus GetStatus(short token) =>
        token != _version ? ValueTaskSourceStatus.Faulted
        : !_pending.IsCompleted ? ValueTaskSourceStatus.Pending
        : _pending.IsCanceled ? ValueTaskSourceStatus.Canceled
        : ValueTaskSourceStatus.Succeeded;

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        if (token != _version || _continuation is not null)
        {
            AwaitMisuse.Reject(continuation, state);
            return;
        }

        _continuation = continuation;
        _state = state;
        bool usesContext = (flags & ValueTaskSourceOnCompletedFlags.UseSchedulingContext) != 0;
        var awaiter = _pending.ConfigureAwait(usesContext).GetAwaiter();
        if ((flags & ValueTaskSourceOnCompletedFlags.FlowExecutionContext) != 0)
        {
            awaiter.OnCompleted(_resume);
        }
        else
        {
            awaiter.UnsafeOnCompleted(_resume);
        }
    }

    public CommandResult<TReply> GetResult(short token)
    {
        if (token == _version && (Volatile.Read(ref _continuation) is not null || !_pending.IsCompleted))
        {
            AwaitMisuse.ThrowPending();
        }

        if (Interlocked.CompareExchange(ref _version, unchecked((short)(token + 1)), token) != token)
        {
            AwaitMisuse.ThrowConsumed();
        }

        Receipt receipt = _pending.Result;
        CommandResult<TReply> result = Error is null
            ? ReplyCodec.Read(receipt, GetSpan()[..receipt.WrittenReplyLength], _serializer!)
            : new(receipt, CommandStatus.Refused, error: $"{receipt.Refusal.Code}: {Error}");
        Error = null;
        _pending = default;
        _serializer = null;
        Shrink();
        if ((_pool ??= new()) is { Count: < PooledPerThreadMax } pool)
        {
            pool.Push(this);
        }

        return result with { HasKey = _hasKey };
    }

    private void Resume()
    {
        (Action<object?> continuation, object? state) = (_continuation!, _state);
        _state = null;
        Volatile.Write(ref _continuation, null);
        continuation(state);
    }
}
