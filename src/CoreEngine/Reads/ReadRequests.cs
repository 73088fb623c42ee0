using System;
using System.Threading;
using System.Threading.Tasks.Sources;
using CoreEngine.Model;
using CoreEngine.Telemetry;
using CoreEngine.Threading;

namespace CoreEngine.Reads;

/// <summary>A read that waits for its read index.</summary>
internal interface IReadRequest : IResumable
{
    /// <summary>The required freshness.</summary>
    Read Level { get; }

    ResumeMode Mode { get; }

    /// <summary>The next read of its <see cref="ReadBatch"/>.</summary>
    IReadRequest? Next { get; set; }

    /// <summary>When <see cref="Read.Within"/> ends its wait, or long.MaxValue. Monotonic nanoseconds.</summary>
    long DeadlineNs { get; set; }

    /// <summary>Sets the monitor that receives the result. Called before the read is queued.</summary>
    void Observe(CallMonitor? monitor, string group);

    /// <summary>Runs the query between batches on the state machine's thread, or on any thread if refused.</summary>
    void Run(IStateMachine machine, in ReadResult point);

    /// <summary>Replaces the read point after the query has run. A refusal discards the value.</summary>
    void Relabel(in ReadResult point);

    /// <summary>Fails the read with an exception from application code, instead of running it.</summary>
    void Fail(Exception error);

    /// <summary>Refuses a read that a worker holds. If true, the caller must resume it; whatever the worker does with
    /// it afterwards is ignored.</summary>
    bool TryAbandon(in Refusal refusal);
}

/// <summary>A query of a state whose versions any thread can read.</summary>
internal interface IVersionQuery<in TArgument, out TResult>
{
    /// <summary>On the state machine's thread.</summary>
    object Capture(TArgument argument);

    TResult Read(object version, TArgument argument);
}

/// <summary>A pooled query: the application's delegate, its argument and its result.</summary>
/// <remarks>A cancelled or abandoned query is not pooled again: the loop may still hold it.</remarks>
internal sealed class QuerySource<TMachine, TArgument, TResult>
    : IReadRequest, IValueTaskSource<QueryResult<TResult>>, IValueTaskSource<ReadResult>
    where TMachine : IStateMachine
{
    private const int Pending = 0;
    private const int Completed = 1;
    private const int Abandoning = 2;
    private const int Retired = 3;

    private ManualResetValueTaskSourceCore<QueryResult<TResult>> _core;
    private CancellationTokenRegistration _registration;
    private Func<TMachine, TArgument, TResult>? _query;
    private TArgument? _argument;

    /// <summary>Set if the state machine's thread only captures a version, which the caller's worker then reads.
    /// </summary>
    private IVersionQuery<TArgument, TResult>? _later;
    private object? _version;
    private ExecutionContext? _context;
    private QueryResult<TResult> _result;
    private Exception? _error;
    private Refusal _abandonedFor;
    private object? _waiter;
    private int _settled;
    private CallMonitor? _monitor;
    private string? _group;
    private SampleStart _start;

    public Read Level { get; private set; }

    public ResumeMode Mode { get; set; }

    public IReadRequest? Next { get; set; }

    public long DeadlineNs { get; set; }

    internal static QuerySource<TMachine, TArgument, TResult> Rent(
        Func<TMachine, TArgument, TResult> query, TArgument argument, Read level)
    {
        QuerySource<TMachine, TArgument, TResult> source =
            CallPool<QuerySource<TMachine, TArgument, TResult>>.Take() ?? new();
        source._query = query;
        source._argument = argument;
        source.Level = level;
        source.Mode = BlockingCall.Mode;
        return source;
    }

    /// <summary>The query runs just before its caller resumes, on that thread and in the caller's context.</summary>
    internal static QuerySource<TMachine, TArgument, TResult> Rent(
        IVersionQuery<TArgument, TResult> query, TArgument argument, Read level)
    {
        QuerySource<TMachine, TArgument, TResult> source = Rent(static (_, _) => default!, argument, level);
        (source._later, source._context) = (query, ExecutionContext.Capture());
        return source;
    }

    /// <returns>The token for the caller's ValueTask.</returns>
    internal short Await(CancellationToken cancellationToken)
    {
        _core.RunContinuationsAsynchronously = cancellationToken.CanBeCanceled;
        short version = _core.Version;
        if (cancellationToken.CanBeCanceled)
        {
            _registration = cancellationToken.UnsafeRegister(
                static (source, token) => ((QuerySource<TMachine, TArgument, TResult>)source!).Cancel(token), this);
        }

        return version;
    }

    public void Observe(CallMonitor? monitor, string group)
    {
        _monitor = Level.IsProbe ? null : monitor;
        (_group, _start) = (group, _monitor?.BeginRead() ?? default);
    }

    public void Run(IStateMachine machine, in ReadResult point)
    {
        if (!point.IsGranted || Volatile.Read(ref _settled) != Pending)
        {
            _result = new QueryResult<TResult>(point, default);
            return;
        }

        try
        {
            _version = _later?.Capture(_argument!);
            _result = new QueryResult<TResult>(point, _query!((TMachine)machine, _argument!));
        }
        catch (Exception error)
        {
            // The application's query threw. Only its caller gets the exception.
            _error = error;
        }
    }

    public void Relabel(in ReadResult point) =>
        _result = point.IsGranted ? _result with { Point = point } : new QueryResult<TResult>(point, default);

    public void Fail(Exception error) => _error = error;

    public bool TryAbandon(in Refusal refusal)
    {
        bool isFirst = Interlocked.CompareExchange(ref _settled, Abandoning, Pending) == Pending;
        if (isFirst)
        {
            _abandonedFor = refusal;
        }

        return isFirst;
    }

    public void PrefetchState() => Prefetch.Object(_waiter, Prefetch.MethodBytes);

    public void Resume()
    {
        if (Interlocked.CompareExchange(ref _settled, Completed, Pending) != Pending)
        {
            if (Interlocked.CompareExchange(ref _settled, Retired, Abandoning) == Abandoning)
            {
                _monitor?.EndRead(_group!, _start, Level.Level, _abandonedFor.Code, 0);
                _core.SetResult(new QueryResult<TResult>(ReadResult.Refused(_abandonedFor), default));
            }

            return;
        }

        // A long-lived token would otherwise keep every dropped query alive.
        _ = _registration.Unregister();
        ReadResult point = _result.Point;
        _monitor?.EndRead(_group!, _start, Level.Level, point.Refusal.Code, point.IsGranted ? point.Index : 0);
        if (_version is not null && point.IsGranted)
        {
            ExecutionContext.Run(
                _context ?? ExecutionContext.Capture()!,
                static source => ((QuerySource<TMachine, TArgument, TResult>)source!).ReadVersion(),
                this);
        }

        if (_error is not null)
        {
            _core.SetException(_error);
        }
        else
        {
            _core.SetResult(_result);
        }
    }

    ReadResult IValueTaskSource<ReadResult>.GetResult(short token) => GetResult(token).Point;

    public QueryResult<TResult> GetResult(short token)
    {
        if (token != _core.Version)
        {
            AwaitMisuse.ThrowConsumed();
        }

        if (_core.GetStatus(token) == ValueTaskSourceStatus.Pending)
        {
            AwaitMisuse.ThrowPending();
        }

        _registration.Dispose();
        try
        {
            return _core.GetResult(token);
        }
        finally
        {
            Recycle();
        }
    }

    public ValueTaskSourceStatus GetStatus(short token) =>
        token == _core.Version ? _core.GetStatus(token) : ValueTaskSourceStatus.Faulted;

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        if (_waiter is not null || token != _core.Version)
        {
            AwaitMisuse.Reject(continuation, state);
            return;
        }

        _waiter = state;
        _core.OnCompleted(continuation, state, token, flags);
    }

    private void ReadVersion()
    {
        try
        {
            _result = new QueryResult<TResult>(_result.Point, _later!.Read(_version!, _argument!));
        }
        catch (Exception error)
        {
            // The application's query threw. Only its caller gets the exception.
            _error = error;
        }
    }

    private void Cancel(CancellationToken token)
    {
        if (Interlocked.CompareExchange(ref _settled, Retired, Pending) == Pending)
        {
            _core.SetException(new OperationCanceledException("the wait for the read was cancelled", token));
        }
    }

    private void Recycle()
    {
        if (Interlocked.CompareExchange(ref _settled, Retired, Completed) != Completed)
        {
            return;
        }

        _monitor = null;
        _start = default;
        _query = null;
        (_later, _version, _context) = (null, null, null);
        _argument = default;
        _result = default;
        _error = null;
        _registration = default;
        _waiter = null;
        _settled = Pending;
        _core.Reset();
        CallPool<QuerySource<TMachine, TArgument, TResult>>.Return(this);
    }
}
