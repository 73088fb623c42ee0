using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>Clients that write at any running server, member or not, and keep their sessions for ever.</summary>
internal sealed class Writers(Site site)
{
    private const string SetName = "values";

    private static readonly SessionOptions Sessions = new() { KeepAlive = false, Timeout = TimeSpan.FromHours(1) };

    private readonly List<Call> _calls = [];
    private readonly List<SavedSession> _sessions = [];
    private ulong _lastValue;

    /// <summary>The monitor of the current history.</summary>
    internal SurvivalMonitor Monitor { get; set; } = new(site);

    internal bool IsIdle => _calls.Count == 0;

    internal void CallAt(Server server)
    {
        switch (site.Random.Below(6))
        {
            case 0:
                Propose(server, null);
                break;
            case 1:
                OpenSession(server);
                break;
            case 2 when _sessions.Count > 0:
                Resume(server, site.Random.Pick(_sessions));
                break;
            case 3 when server.Document is { } document && !IsOrdering(server):
                ChangeInOrder(server, document);
                break;
            case > 3 when server.Document is { } document:
                Change(server, document, copies: int.Min(site.Random.Pick([1, 2]), server.Part.Replication!.Members));
                break;
            default:
                break;
        }
    }

    /// <summary>Handles the replies that have arrived, and drops the calls whose process has ended.</summary>
    internal void Poll()
    {
        foreach (Call call in _calls.FindAll(static call => call.Task.IsCompleted || !call.IsAlive))
        {
            _ = _calls.Remove(call);
            if (call.Task.IsCompleted)
            {
                call.OnReply();
            }
        }
    }

    /// <returns>The changes that have reached a server, or null if it cannot be read now.</returns>
    internal HashSet<ulong>? ReadChanges(Server server)
    {
        Task<Reading<IReadOnlyList<byte[]>>>? read = server.Document?.GrowingSet(SetName).ReadBytesAsync().AsTask();
        server.Wake();
        site.RunFor(1);
        Poll();
        return read is { IsCompleted: true, Result: { IsGranted: true, Value: { } elements } } && server.IsRunning
            ? [.. elements.Select(static element => BitConverter.ToUInt64(element))]
            : null;
    }

    private void Propose(Server server, Session? session)
    {
        Write write = Begin(session is null ? WriteKind.Command : WriteKind.SessionWrite, server);
        byte[] command = BitConverter.GetBytes(write.Value);
        Task<Receipt> call = session?.ProposeAsync(command).AsTask() ?? server.Journal.ProposeAsync(command).AsTask();
        Await(server, call, receipt => Complete(write, receipt));
    }

    private void OpenSession(Server server)
    {
        Write write = Begin(WriteKind.SessionOpening, server);
        Await(server, server.Journal.OpenSessionAsync(Sessions).AsTask(), session =>
        {
            Complete(write, session.Opening);
            if (session.IsOpen)
            {
                _sessions.Add(new(write with { Index = session.Opening.Coordinate.Index }, session.Number, Next: 1));
            }
        });
    }

    /// <summary>A session has one user at a time, so it is not among the saved ones meanwhile.</summary>
    private void Resume(Server server, SavedSession saved)
    {
        _ = _sessions.Remove(saved);
        Await(server, server.Journal.ResumeSessionAsync(saved.Number, saved.Next, Sessions).AsTask(), session =>
        {
            Monitor.CheckResumption(saved.Opening, session);
            if (session.IsOpen && server.IsRunning)
            {
                Propose(server, session);
            }

            _sessions.Add(saved with { Next = session.Detach() });
        });
    }

    private void Change(Server server, Document document, int copies)
    {
        // A replica that knows of its removal knows that its disk reaches nobody.
        bool isRetired = server.Control.HasLeft;
        Write write = Begin(WriteKind.Change, server) with { OnlyCopy = copies == 1 && !isRetired ? server : null };
        site.Trace.Say(site.Now, server.Id, $"change {write.Value} asks for {copies} copies");
        _ = isRetired && site.Reached.Add("change at a retired replica");
        Await(
            server,
            document.GrowingSet(SetName).AddBytesAsync(BitConverter.GetBytes(write.Value), copies).AsTask(),
            receipt => Monitor.Complete(write, receipt.Outcome));
    }

    /// <summary>A second ordered change would wait for the first on the thread pool.</summary>
    private bool IsOrdering(Server server) => _calls.Exists(call => call.Server == server && call.IsOrdered);

    private void ChangeInOrder(Server server, Document document)
    {
        Write write = Begin(WriteKind.OrderedChange, server);
        var change = new DocumentChange().Add(document.GrowingSet(SetName), BitConverter.GetBytes(write.Value));
        Await(server, document.CommitInOrderAsync(change).AsTask(), it => Monitor.Complete(write, it.Outcome));
        _calls[^1] = _calls[^1] with { IsOrdered = true };
    }

    private Write Begin(WriteKind kind, Server server)
    {
        Monitor.Submit(++_lastValue);
        return new Write(_lastValue, kind, server.Id);
    }

    private void Complete(Write write, Receipt receipt)
    {
        Monitor.Complete(write with { Index = receipt.Coordinate.Index }, receipt.Outcome);
        if (receipt.Outcome == Outcome.Committed)
        {
            Monitor.CheckHistory(receipt.Coordinate.History);
        }
    }

    private void Await<T>(Server server, Task<T> task, Action<T> onReply)
    {
        server.Wake();
        _calls.Add(new Call(server, server.Loop, task, () => onReply(task.GetAwaiter().GetResult())));
    }

    private sealed record SavedSession(Write Opening, ulong Number, ulong Next);

    private sealed record Call(Server Server, EngineLoop Loop, Task Task, Action OnReply, bool IsOrdered = false)
    {
        internal bool IsAlive => Server.IsRunning && Server.Loop == Loop;
    }
}
