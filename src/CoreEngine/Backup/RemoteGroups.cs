using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Lifecycle;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Backup;

/// <summary>Asks the peers for the groups and owners that a backup of this replica would lack.</summary>
/// <remarks>A request lists the caller's group IDs, and the reply some names that are not among them. A peer that is
/// down or runs an older release does not answer, and does not prevent the backup.</remarks>
internal static class RemoteGroups
{
    private const string Service = "coreengine.backup";
    private const int TimeoutMs = 2000;
    private const int NamesMax = 1024;

    internal static void Serve(IEngineHost host) =>
        _ = host.Shards[0].Rpc!.Handlers.Register(Service, (_, request, _) => new(Reply(host, request.Span)));

    internal static async Task RequireNoneAsync(
        IEngineHost host, IEnumerable<uint> groups, IGroupOwner[] owners, CancellationToken cancellationToken)
    {
        var ids = new ByteBuffer();
        foreach (uint id in groups)
        {
            ids.Varint(id);
        }

        byte[] request = CallBody.Request(TimeoutMs, Encoding.UTF8.GetBytes(Service), ids.Written);
        uint[] peers = ids.Length > PeerCalls.MaxMessageBytes ? [] : host.ConfiguredReplicas();
        peers = Array.FindAll(peers, peer => peer != host.Options.Replica);
        CallResult[] results = await Task.WhenAll(peers.Select(
            peer => host.Shards[0].Rpc!.CallAsync(peer, request, TimeoutMs, cancellationToken))).ConfigureAwait(false);
        foreach ((uint peer, CallResult result) in peers.Zip(results))
        {
            if (Encoding.UTF8.GetString(result.Reply.Span).Split('\0', StringSplitOptions.RemoveEmptyEntries)
                .Except(owners.Select(static owner => owner.Name)).FirstOrDefault() is { } name)
            {
                throw new BackupException(
                    $"'{name}' is open on replica {peer} but not on this one, so the backup would be incomplete. Back "
                    + "up a replica that has everything open, or pass the names to back up.");
            }
        }
    }

    private static ReadOnlyMemory<byte> Reply(IEngineHost host, ReadOnlySpan<byte> request)
    {
        HashSet<uint> known = [];
        for (var reader = new FieldReader(request); reader.IsValid && !reader.IsComplete;)
        {
            _ = known.Add((uint)reader.Number(uint.MaxValue));
        }

        // A group that still waits for its initial members, as in a rolling upgrade that adds it, has no data.
        IEnumerable<string> names = host.Shards.ToArray().SelectMany(static shard => shard.Groups)
            .Where(group => !known.Contains(group.Number) && group.Runtime.Configuration.Epoch != 0)
            .Select(group => host.Owners.Of(group.Name)?.Name ?? group.Name);
        return Encoding.UTF8.GetBytes(string.Join('\0', names.Distinct().Take(NamesMax)));
    }
}
