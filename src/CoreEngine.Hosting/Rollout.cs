using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading.Tasks;

namespace CoreEngine.Hosting;

/// <summary>What each peer's release adds, which differs during a rolling upgrade.</summary>
/// <remarks>A reply lists groups, documents and stores by name, separated by NUL. The prefix is '+' if one has formed
/// on that replica and '-' if not.</remarks>
internal sealed class Rollout(string[] own, (uint Replica, string[] Entries)[] peers)
{
    private const string Call = "coreengine.hosting.release";

    /// <summary>The number of peers that replied.</summary>
    internal int Answers => peers.Length;

    internal static void Serve(Engine engine) => engine.Calls.Register(
        Call, (_, _, _) => new(Encoding.UTF8.GetBytes(string.Join('\0', Describe(engine)))));

    internal static async Task<Rollout> AskAsync(Engine engine, uint[] peers)
    {
        string[] own = [.. Describe(engine)];
        CallResult[] results = await Task.WhenAll(
            peers.Select(peer => engine.Calls.CallAsync(peer, Call, default, TimeSpan.FromSeconds(2))))
            .ConfigureAwait(false);
        return new(own, [.. peers.Zip(results).Where(static call => call.Second.Status == CallStatus.Replied)
            .Select(static call => (call.First, Encoding.UTF8.GetString(call.Second.Reply.Span).Split('\0')))]);
    }

    /// <summary>Whether it has formed neither here nor on a peer that replied.</summary>
    internal bool IsNew(string name) => !own.Concat(peers.SelectMany(static it => it.Entries)).Contains($"+{name}");

    /// <summary>The peers that replied, and whose release does not have it.</summary>
    internal uint[] Lacking(string name) =>
    [
        .. peers.Where(peer => !peer.Entries.Any(entry => entry.Length > 0 && entry[1..] == name))
            .Select(static peer => peer.Replica),
    ];

    /// <summary>Says why a group, document or store without a quorum need not keep this replica from being ready.
    /// </summary>
    /// <returns>Null if it must.</returns>
    internal string? Excuse(string name)
    {
        bool isNew = IsNew(name);
        string without = string.Join(", ", Lacking(name).Select(static replica => $"replica {replica}"));
        return without.Length > 0 ? $"{(isNew ? "new, and not yet" : "not")} in the release of {without}"
            : isNew ? "new, and waiting for every replica to add it"
            : null;
    }

    private static IEnumerable<string> Describe(Engine engine)
    {
        // A document gets its local log once the cluster has registered it.
        var formed = engine.Host.Shards.ToArray().SelectMany(static shard => shard.ObservedGroups)
            .Where(static group => group.Options.IsLocal || new Group(group).Members.Epoch != 0)
            .Select(static group => group.Name).ToHashSet();
        return engine.Host.Histories.Declared().Select(static it => it.Declaration!).Distinct()
            .Select(name => (formed.Contains(name) ? '+' : '-') + name);
    }
}
