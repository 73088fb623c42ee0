using System;
using System.Threading.Tasks;
using CoreEngine.Proposals;
using CoreEngine.Reads;
using CoreEngine.Threading;

namespace CoreEngine.Loop;

/// <summary>The calls of a thread that serves many callers. They wake the shard once, at <see cref="Submit"/>.
/// </summary>
/// <remarks>For one thread. The calls complete in the middle of the shard's turn, so a continuation may only notify
/// that thread: see <see cref="Completions.TryWakeLater"/>.</remarks>
internal sealed class CallBatch(EngineLoop loop, GroupRuntime group)
{
    /// <summary>More calls than this wake the shard early, so that the group's queues do not fill up.</summary>
    private const int CallsMax = 1024;

    private int _proposals;
    private int _reads;

    internal ValueTask<Receipt> ProposeAsync(ReadOnlySpan<byte> command, Memory<byte> reply)
    {
        if (_proposals == CallsMax || (_proposals > 0 && group.Queue.Bytes >= loop.Shard.Log.Options.SubmitBytesMin))
        {
            Submit();
        }

        _proposals++;
        var terms = new ProposalTerms(default, Mode: ResumeMode.Batched);
        return group.Inbox.ProposeAsync(command, reply, terms, out _, default);
    }

    internal ValueTask<QueryResult<TResult>> QueryAsync<TMachine, TArgument, TResult>(
        Func<TMachine, TArgument, TResult> query, TArgument argument, Read level)
        where TMachine : IStateMachine
    {
        if (_reads == CallsMax)
        {
            Submit();
        }

        _reads++;
        var source = QuerySource<TMachine, TArgument, TResult>.Rent(query, argument, level);
        source.Mode = ResumeMode.Batched;
        var result = new ValueTask<QueryResult<TResult>>(source, source.Await(default));
        group.Inbox.Submit(source);
        return result;
    }

    /// <summary>Announces the calls made so far. Until then, the shard may not see them.</summary>
    internal void Submit()
    {
        if (_proposals > 0)
        {
            loop.Parking.ProposalArrived(group);
        }

        if (_reads > 0)
        {
            loop.Parking.RequestArrived(group);
        }

        (_proposals, _reads) = (0, 0);
    }
}
