using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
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

    /// <returns>The changes that have reached a server, or null if it cannot be read now.</returns>
    internal static async Task<HashSet<ulong>?> ReadChangesAsync(EngineServer server)
    {
        if (server.Document is not { } document)
        {
            return null;
        }

        Reading<IReadOnlyList<byte[]>> read = await document.GrowingSet(SetName).ReadBytesAsync();
        return read is { IsGranted: true, Value: { } elements } && server.Document == document
            ? [.. elements.Select(static element => BitConverter.ToUInt64(element))]
            : null;
    }

    /// <summary>Calls at each server that has its journal, about once in <paramref name="ticks"/> times.</summary>
    internal void DrawCalls(int ticks) =>
        site.Servers.FindAll(it => it.Journal is not null && site.Random.Chance(1, ticks)).ForEach(CallAt);

    /// <returns>Why a member does not have all that is owed yet, or null.</returns>
    internal async Task<string?> FindLackAsync(List<EngineServer> members)
    {
        if (_calls.Exists(static call => call.IsAlive))
        {
            return "progress: a call does not end";
        }

        foreach (EngineServer member in members)
        {
            if (await ReadChangesAsync(member) is not { } changes)
            {
                return $"progress: replica {member.Id} does not serve";
            }

            if (Monitor.Audit(member, changes) is { } write)
            {
                return $"lost write: replica {member.Id} lacks {write}";
            }
        }

        return null;
    }

    private void CallAt(EngineServer server)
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
            case 3 when server.Document is { } document:
                ChangeInOrder(server, document);
                break;
            case > 3 when server.Document is { } document:
                Change(server, document, copies: int.Min(site.Random.Pick([1, 2]), document.MemberCount));
                break;
            default:
                break;
        }
    }

    private void Propose(EngineServer server, Session? session)
    {
        Write write = Begin(session is null ? WriteKind.Command : WriteKind.SessionWrite, server);
        byte[] command = BitConverter.GetBytes(write.Value);
        Task<Receipt> call = session?.ProposeAsync(command).AsTask() ?? server.Journal!.ProposeAsync(command).AsTask();
        Await(server, call, receipt => Complete(write, receipt));
    }

    private void OpenSession(EngineServer server)
    {
        Write write = Begin(WriteKind.SessionOpening, server);
        Await(server, server.Journal!.OpenSessionAsync(Sessions).AsTask(), session =>
        {
            Complete(write, session.Opening);
            if (session.IsOpen)
            {
                _sessions.Add(new(write with { Index = session.Opening.Coordinate.Index }, session.Number, Next: 1));
            }
        });
    }

    /// <summary>A session has one user at a time, so it is not among the saved ones meanwhile.</summary>
    private void Resume(EngineServer server, SavedSession saved)
    {
        _ = _sessions.Remove(saved);
        Await(server, server.Journal!.ResumeSessionAsync(saved.Number, saved.Next, Sessions).AsTask(), session =>
        {
            Monitor.CheckResumption(saved.Opening, session);
            if (session.IsOpen)
            {
                Propose(server, session);
            }

            _sessions.Add(saved with { Next = session.Detach() });
        });
    }

    private void Change(EngineServer server, Document document, int copies)
    {
        // A replica that knows of its removal knows that its disk reaches nobody.
        bool isRetired = document.Control.HasLeft;
        Write write = Begin(WriteKind.Change, server) with { OnlyCopy = copies == 1 && !isRetired ? server : null };
        _ = isRetired && site.Reached.Add("change at a retired replica");
        Await(
            server,
            document.GrowingSet(SetName).AddBytesAsync(BitConverter.GetBytes(write.Value), copies).AsTask(),
            receipt => Monitor.Complete(write, receipt.Outcome));
    }

    private void ChangeInOrder(EngineServer server, Document document)
    {
        Write write = Begin(WriteKind.OrderedChange, server);
        var change = new DocumentChange().Add(document.GrowingSet(SetName), BitConverter.GetBytes(write.Value));
        Await(server, document.CommitInOrderAsync(change).AsTask(), it => Monitor.Complete(write, it.Outcome));
    }

    private Write Begin(WriteKind kind, EngineServer server)
    {
        Monitor.Submit(++_lastValue);
        return new Write(_lastValue, kind, server.Id, site.Now);
    }

    private void Complete(Write write, Receipt receipt)
    {
        Monitor.Complete(write with { Index = receipt.Coordinate.Index }, receipt.Outcome);
        if (receipt.Outcome == Outcome.Committed)
        {
            Monitor.CheckHistory(receipt.Coordinate.History);
        }
    }

    /// <summary>No client gets the reply of a process that has been killed.</summary>
    private void Await<T>(EngineServer server, Task<T> task, Action<T> onReply) => site.Spawn(async () =>
    {
        var call = new Call(server, server.Engine!);
        _calls.Add(call);
        _ = await Task.WhenAny(task);
        _ = _calls.Remove(call);
        if (call.IsAlive)
        {
            onReply(await task);
        }
    });

    private sealed record SavedSession(Write Opening, ulong Number, ulong Next);

    private sealed record Call(EngineServer Server, Engine Engine)
    {
        internal bool IsAlive => Server.Engine == Engine;
    }
}
