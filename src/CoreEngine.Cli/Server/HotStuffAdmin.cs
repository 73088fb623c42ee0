using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Cli.Server;

/// <summary>The CE.ADMIN subcommands that approve a change to a HotStuff group's members.</summary>
internal static class HotStuffAdmin
{
    /// <returns>Null if the subcommand is not one of these, or is a Raft group's form of it.</returns>
    internal static Task<AdminReply>? TryAnswer(ServerState server, string[] words) =>
        (words[0].ToUpperInvariant(), words.Length, server.Group.HotStuffStatus is not null) switch
        {
            ("ADD", 3, true) => Fail("ERR a HotStuff member needs a key; pass its .pub file with --key"),
            ("ADD", 4, true) => AddAsync(server, words[1], words[2], words[3]),
            ("ROTATE-KEY", 2, true) => RotateAsync(server, words[1]),
            ("WITHDRAW" or "ABANDON", 1, true) => ApproveAsync(server),
            ("RESTART-SIGNERS", 1, true) => AdminCommand.ChangeAsync(
                server.Group.RestartSignersAsync,
                "UNKNOWN this member has voted; run the command on every member").AsTask(),
            ("ADD", 4, false) or ("ROTATE-KEY" or "WITHDRAW" or "RESTART-SIGNERS", _, false) => Fail(
                "ERR this needs a HotStuff group; a Raft replica announces its own key when it joins or reloads keys"),
            _ => null,
        };

    private static Task<AdminReply> AddAsync(ServerState server, string replica, string address, string text)
    {
        if (!AdminCommand.TryReplica(replica, out uint id) || !MemberKey.TryParse(text, out MemberKey? key)
            || key.Replica != id)
        {
            return Fail("ERR the key is not that of the replica to add; pass that replica's .pub file");
        }

        if (server.Group.Members.Members.Any(member => member.Replica == id && member.Key != key))
        {
            return Fail($"ERR replica {id} is already a member with another key; use 'admin rotate-key'");
        }

        return Peer.TryParseEndPoint(address, out EndPoint? endpoint)
            ? ApproveAsync(server, new Member { Replica = id, EndPoint = endpoint, Key = key })
            : Fail("ERR expected the replica's peer address, such as 127.0.0.1:7101 or node4:7101");
    }

    private static Task<AdminReply> RotateAsync(ServerState server, string text)
    {
        if (!MemberKey.TryParse(text, out MemberKey? key))
        {
            return Fail("ERR the key is invalid; pass a .pub file to 'coreengine admin rotate-key'");
        }

        return server.Group.Members.Members.FirstOrDefault(it => it.Replica == key.Replica) is { } member
            ? ApproveAsync(server, member with { Key = key })
            : Task.FromResult(AdminCommand.Refused(new Refusal(RefusalCode.NoSuchMember, key.Replica)));
    }

    private static Task<AdminReply> ApproveAsync(ServerState server, params Member[] set) =>
        ReplicaAdmin.RunForEpochAsync(server, stop => server.Engine.Host.ApproveReplicasAsync(set, [], stop));

    private static Task<AdminReply> Fail(string text) => Task.FromResult(AdminReply.Error(text));
}
