using System;
using System.Diagnostics;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Workload;

/// <summary>
/// A client that keeps a record of everything that it does: one operation at a time, each with its outcome.
/// </summary>
internal sealed class CheckedClient(
    WorkloadOptions options, OperationMix mix, ReplicaDialer dialer, ProcessIds ids, HistoryWriter? history,
    Tally tally)
{
    /// <summary>The pause after a refusal. The group has no leader, so an immediate retry would fail.</summary>
    private static readonly TimeSpan RefusalPause = TimeSpan.FromMilliseconds(10);

    private int _process = ids.Next();

    /// <summary>Works until stopped; the operation in flight is finished first.</summary>
    internal Task RunAsync(CancellationToken stop) => dialer.RunAsync(
        async connection =>
        {
            TimeSpan pause = await StepAsync(connection) ? options.Think : RefusalPause;
            await Task.Delay(pause, stop);
        },
        stop);

    /// <summary>One operation. False when it was refused or its outcome is unknown.</summary>
    private async Task<bool> StepAsync(RespConnection connection)
    {
        CheckedOperation operation = mix.Next(_process);
        history?.Invoke(_process, operation.Function, operation.Key, operation.Value, operation.Expected);
        long start = Stopwatch.GetTimestamp();
        HistoryEventType type = HistoryEventType.Info;
        string? value = operation.Value;
        bool isRefused = true;
        try
        {
            RespReply reply = await connection.CallAsync(operation.Command);
            isRefused = reply.Type == RespReplyType.Error;
            type = Judge(operation, reply);
            value = operation.Function == HistoryFunction.Read && type == HistoryEventType.Ok ? reply.String : value;
        }
        catch (IOException)
        {
            // The operation was in flight when the connection broke: it may take effect, or not.
            dialer.DropConnection();
        }

        history?.Complete(_process, type, operation.Function, operation.Key, value, operation.Expected);
        Count(operation, type, value, Stopwatch.GetElapsedTime(start));
        return !isRefused;
    }

    private static HistoryEventType Judge(in CheckedOperation operation, in RespReply reply)
    {
        if (reply.Type == RespReplyType.Error)
        {
            return reply.IsError("UNKNOWN"u8) ? HistoryEventType.Info : HistoryEventType.Fail;
        }

        bool isMiss = operation.Function == HistoryFunction.Cas && reply.Integer == 0;
        return isMiss ? HistoryEventType.Fail : HistoryEventType.Ok;
    }

    private void Count(in CheckedOperation operation, HistoryEventType type, string? value, TimeSpan elapsed)
    {
        switch (type)
        {
            case HistoryEventType.Ok:
                tally.AddOk(operation.Function == HistoryFunction.Read, elapsed.Ticks * 100);
                mix.Note(operation, value);
                break;
            case HistoryEventType.Fail:
                tally.AddFail();
                mix.Forget();
                break;
            default:
                // The operation may still take effect at any time, so continue under a new process ID.
                tally.AddUnknown();
                mix.Forget();
                _process = ids.Next();
                break;
        }
    }
}
