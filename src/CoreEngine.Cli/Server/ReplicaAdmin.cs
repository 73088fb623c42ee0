using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Cli.Server;

/// <summary>The CE.ADMIN subcommands that the engine carries out as one change of machines, in the store and its
/// document.</summary>
/// <remarks>Those for a single replica reply with an epoch, and name a refusal code where one applies.</remarks>
internal static class ReplicaAdmin
{
    /// <summary>First word of the error for a change that has not finished.</summary>
    internal const string UnfinishedWord = "UNFINISHED";

    /// <returns>Null if the subcommand is not one of these.</returns>
    internal static Task<AdminReply>? TryAnswer(ServerState server, string[] words)
    {
        Engine engine = server.Engine.Host;
        return (words[0].ToUpperInvariant(), words[1..]) switch
        {
            ("ADD", [var id, var address]) => AddAsync(server, id, address),
            ("REMOVE", [var id]) => RemoveAsync(server, id),
            ("FORCE-RECOVER", ["accept-data-loss"]) => RunForEpochAsync(
                server,
                stop => engine.ForceRecoverAsync(acceptDataLoss: true, stop),
                () => server.Group is { Status.Leader: not 0, HotStuffStatus: null } ? RefusalCode.QuorumStands : 0),
            ("ADD", { Length: > 2 } pairs) when pairs.Length % 2 == 0 => ChangeAsync(pairs, []),
            ("REMOVE", { Length: > 1 } ids) => ChangeAsync([], ids),
            ("REPLACE", [var old, var id, var address]) => ChangeAsync([id, address], [old]),
            ("REPLACE", [var old, var id, var address, var key]) => RunAsync(
                server, stop => engine.ApproveReplicasAsync([MemberOf(PeerOf(id, address), key)], [IdOf(old)], stop)),
            ("ABANDON", []) => AbandonAsync(engine),
            _ => null,
        };

        Task<AdminReply> ChangeAsync(string[] add, string[] remove) =>
            RunAsync(server, stop => engine.ChangeReplicasAsync(
                [.. add.Chunk(2).Select(static it => PeerOf(it[0], it[1]))], [.. remove.Select(IdOf)], null, stop));
    }

    /// <param name="findCode">Names the cause of a refusal, or returns None.</param>
    /// <param name="hasEffect">Whether a change that is still running counts as done.</param>
    internal static Task<AdminReply> RunForEpochAsync(
        ServerState server,
        Func<CancellationToken, Task<ReplicaChangeResult>> change,
        Func<RefusalCode>? findCode = null,
        Func<bool>? hasEffect = null) => RunAsync(server, change, (outcome, message) =>
        {
            if (outcome == Outcome.Refused)
            {
                bool isBusy = server.Engine.Host.PendingReplicaChange is not null;
                RefusalCode code = isBusy ? RefusalCode.ChangeInProgress : findCode?.Invoke() ?? RefusalCode.None;
                return ReplyOf(outcome, code == RefusalCode.None ? message : $"{code}: {message}");
            }

            ulong epoch = ulong.Max(server.Group.Members.Epoch, server.Group.Runtime.View.Read().Status.RemovedAt);
            return outcome == Outcome.Committed || hasEffect?.Invoke() == true
                ? AdminCommand.Json(writer => writer.WriteNumber("epoch", epoch))
                : AdminReply.Error($"UNKNOWN {message}");
        });

    /// <summary>A newcomer that needs longer to catch up than a reply may take is a learner by then.</summary>
    private static Task<AdminReply> AddAsync(ServerState server, string id, string address) => RunForEpochAsync(
        server,
        stop => server.Engine.Host.ChangeReplicasAsync([PeerOf(id, address)], [], null, stop),
        () => server.Engine.Host.Host.Loop.PeerMonitor!.StatusOf(IdOf(id)).IsReachable
            ? RefusalCode.None
            : RefusalCode.AnotherIncarnation,
        () => server.Group.Members.Members.Any(it => it.Replica == IdOf(id)));

    private static async Task<AdminReply> RemoveAsync(ServerState server, string word)
    {
        if (!AdminCommand.TryReplica(word, out uint id))
        {
            return AdminCommand.NoReplica();
        }

        Engine engine = server.Engine.Host;
        if (engine.Members.All(it => it.Replica != id))
        {
            return AdminCommand.Refused(new Refusal(RefusalCode.NoSuchMember, id));
        }

        return await RunForEpochAsync(
            server,
            stop => engine.ChangeReplicasAsync([], [id], null, stop),
            () => engine.Members.Count == 1 ? RefusalCode.NobodyCouldLead : RefusalCode.None);
    }

    private static async Task<AdminReply> RunAsync(
        ServerState server,
        Func<CancellationToken, Task<ReplicaChangeResult>> change,
        Func<Outcome, string, AdminReply>? replyOf = null)
    {
        replyOf ??= ReplyOf;
        using var timeout = new CancellationTokenSource(AdminCommand.ChangePatience);
        try
        {
            if (server.Documents is not null)
            {
                // A change covers only open groups, and the document opens in the background.
                _ = await server.Engine.Host.Host.Documents.ControlAsync(timeout.Token);
            }

            (Outcome outcome, string message) = await change(timeout.Token);
            return replyOf(outcome, message);
        }
        catch (Exception error) when (error is ArgumentException or FormatException)
        {
            return AdminReply.Error($"ERR {error.Message}");
        }
        catch (OperationCanceledException)
        {
            string wait = server.Engine.Host.PendingReplicaChange is { } pending ? $" ({pending.Status})" : "";
            return replyOf(
                Outcome.Unknown,
                $"the change has not finished{wait}; see 'admin members', or repeat the command to wait");
        }
    }

    private static async Task<AdminReply> AbandonAsync(Engine engine) => await engine.AbandonReplicaChangeAsync()
        ? ReplyOf(Outcome.Committed, "the change was abandoned; its completed steps remain")
        : ReplyOf(Outcome.Refused, "this replica coordinates no change; ask the one at which the change began");

    private static AdminReply ReplyOf(Outcome outcome, string message) => outcome == Outcome.Committed
        ? AdminCommand.Json(writer => writer.WriteString("result", message))
        : AdminReply.Error($"{(outcome == Outcome.Refused ? AdminCommand.RefusedWord : UnfinishedWord)} {message}");

    private static uint IdOf(string word) => AdminCommand.TryReplica(word, out uint id)
        ? id
        : throw new FormatException("a replica ID must be from 1 to 4294967295");

    private static Peer PeerOf(string id, string address) => Peer.Parse(IdOf(id), address);

    private static Member MemberOf(Peer peer, string text) => MemberKey.TryParse(text, out MemberKey? key)
        ? new() { Replica = peer.Replica, EndPoint = peer.EndPoint, Key = key }
        : throw new FormatException("the key is invalid; pass the new replica's .pub file with --key");
}
