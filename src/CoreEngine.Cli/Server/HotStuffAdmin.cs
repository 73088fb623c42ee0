using System;
using System.Collections.Generic;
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
    internal static Task<AdminReply>? TryAnswer(Group group, string[] words) =>
        (words[0].ToUpperInvariant(), words.Length, group.HotStuffStatus is not null) switch
        {
            ("ADD", 3, true) => Fail("ERR a HotStuff member needs a key; pass its .pub file with --key"),
            ("ADD", 4, true) => AddAsync(group, words[1], words[2], words[3]),
            ("REMOVE", 2, true) => RemoveAsync(group, words[1]),
            ("ROTATE-KEY", 2, true) => RotateAsync(group, words[1]),
            ("WITHDRAW" or "ABANDON", 1, true) => ApproveAsync(group, group.Members.Members),
            ("RESTART-SIGNERS", 1, true) => AdminCommand.ChangeAsync(
                group.RestartSignersAsync, "UNKNOWN this member has voted; run the command on every member").AsTask(),
            ("ADD", 4, false) or ("ROTATE-KEY" or "WITHDRAW" or "RESTART-SIGNERS", _, false) => Fail(
                "ERR this needs a HotStuff group; a Raft replica announces its own key when it joins or reloads keys"),
            _ => null,
        };

    private static Task<AdminReply> AddAsync(Group group, string replica, string address, string text)
    {
        if (!AdminCommand.TryReplica(replica, out uint id) || !MemberKey.TryParse(text, out MemberKey? key)
            || key.Replica != id)
        {
            return Fail("ERR the key is not that of the replica to add; pass that replica's .pub file");
        }

        IReadOnlyList<Member> members = group.Members.Members;
        if (members.Any(member => member.Replica == id && member.Key != key))
        {
            return Fail($"ERR replica {id} is already a member with another key; use 'admin rotate-key'");
        }

        return Peer.TryParseEndPoint(address, out EndPoint? endpoint)
            ? ApproveAsync(group, Without(members, id).Append(new() { Replica = id, EndPoint = endpoint, Key = key }))
            : Fail("ERR expected the replica's peer address, such as 127.0.0.1:7101 or node4:7101");
    }

    private static Task<AdminReply> RemoveAsync(Group group, string replica) =>
        AdminCommand.TryReplica(replica, out uint id)
            ? ChangeAsync(group, id, static _ => [])
            : Task.FromResult(AdminCommand.NoReplica());

    private static Task<AdminReply> RotateAsync(Group group, string text) => MemberKey.TryParse(text, out var key)
        ? ChangeAsync(group, key.Replica, member => [member with { Key = key }])
        : Fail("ERR the key is invalid; pass a .pub file to 'coreengine admin rotate-key'");

    private static Task<AdminReply> ChangeAsync(Group group, uint replica, Func<Member, Member[]> replace)
    {
        IReadOnlyList<Member> members = group.Members.Members;
        return members.FirstOrDefault(member => member.Replica == replica) is { } found
            ? ApproveAsync(group, Without(members, replica).Concat(replace(found)))
            : Task.FromResult(AdminCommand.Refused(new Refusal(RefusalCode.NoSuchMember, replica)));
    }

    private static async Task<AdminReply> ApproveAsync(Group group, IEnumerable<Member> members)
    {
        try
        {
            return await AdminCommand.ChangeAsync(
                stop => group.ReconfigureAsync([.. members], stop),
                $"UNKNOWN the change is not in effect yet; it needs the same command at "
                + $"{group.HotStuffStatus?.ToleratedFaults + 1} members and a quorum; 'admin withdraw' cancels this "
                + "member's approval");
        }
        catch (ArgumentException error)
        {
            return AdminReply.Error($"ERR {error.Message}");
        }
    }

    private static IEnumerable<Member> Without(IEnumerable<Member> members, uint replica) =>
        members.Where(member => member.Replica != replica);

    private static Task<AdminReply> Fail(string text) => Task.FromResult(AdminReply.Error(text));
}
