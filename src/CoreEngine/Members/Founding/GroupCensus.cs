using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Members.Records;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;
using CoreEngine.Rpc;
using CoreEngine.Threading;

namespace CoreEngine.Members.Founding;

/// <summary>Exchanges the IDs of the stored groups with each member, so that no majority takes one of them for new.
/// </summary>
/// <remarks>It calls a member once after a start, and again when this replica's groups or the members change.</remarks>
internal sealed class GroupCensus(EngineLoop loop, Roster roster, CallService rpc)
{
    private const string Service = "coreengine.groups";
    private const int TimeoutMs = 2000;
    private const long PauseNsMin = 250_000_000;
    private const long PauseNsMax = 16_000_000_000;

    /// <summary>The replicas that have answered in this round, and had the same members.</summary>
    private readonly HashSet<uint> _counted = [];
    private (ulong Members, int Groups) _round;
    private long _pauseNs;
    private long _dueNs;

    private (ulong Members, int Groups) Round => (roster.Digest, roster.StoredCount);

    /// <summary>Ends when the engine has stopped.</summary>
    internal static Task RunAsync(EngineLoop loop, Roster roster, CallService rpc, Housekeeping housekeeping)
    {
        var census = new GroupCensus(loop, roster, rpc);
        _ = rpc.Handlers.Register(Service, (_, request, _) => new(census.Answer(request)));
        return census.RunAsync(housekeeping);
    }

    private async Task RunAsync(Housekeeping housekeeping)
    {
        while (await housekeeping.UntilAsync(IsDue, CancellationToken.None).ConfigureAwait(false))
        {
            if (_round != Round)
            {
                (_round, _pauseNs) = (Round, 0);
                _counted.Clear();
            }

            byte[] own = Report(_round.Members);
            uint[] asked = [.. roster.Rows.Select(static row => row.Replica).Distinct().Where(IsAskable)];
            CallResult[] results = await Task.WhenAll(asked.Select(id => AskAsync(id, own))).ConfigureAwait(false);
            _counted.UnionWith(asked.Where((_, i) => Agrees(results[i])));
            if (roster.Rows.All(row => IsCounted(row.Replica)) && _round.Members == roster.Digest)
            {
                roster.Record.Apply(new RecordEvent.Counted(_round.Members));
            }

            // A member may lag behind a change, or run a release without this service.
            _pauseNs = asked.All(IsCounted) ? 0 : long.Clamp(2 * _pauseNs, PauseNsMin, PauseNsMax);
            _dueNs = loop.Shard.FreshNow() + _pauseNs;
        }
    }

    private Task<CallResult> AskAsync(uint replica, byte[] report) => rpc.CallAsync(
        replica, CallBody.Request(TimeoutMs, Encoding.UTF8.GetBytes(Service), report), TimeoutMs, default);

    /// <summary>Records a member's groups, and returns this replica's.</summary>
    private byte[] Answer(ReadOnlyMemory<byte> request)
    {
        // Without members, the peers may be those of HotStuff, whose word does not count.
        ulong members = roster.Digest;
        _ = members == 0 ? 0 : Record(request);
        return Report(members);
    }

    private bool IsCounted(uint replica) => replica == loop.Shard.Replica || _counted.Contains(replica);

    private bool IsAskable(uint replica) => !IsCounted(replica) && loop.PeerMonitor?.ReachOf(replica).IsUp == true;

    private bool IsDue()
    {
        bool isDue = _round != Round;
        foreach (ConfigurationMember row in loop.Shard.FreshNow() < _dueNs ? [] : roster.Rows)
        {
            isDue |= IsAskable(row.Replica);
        }

        return isDue && roster.Digest != 0;
    }

    private byte[] Report(ulong members) =>
        JsonSerializer.SerializeToUtf8Bytes(new StoredGroups(members, roster.Stored), CensusJson.Default.StoredGroups);

    private bool Agrees(CallResult result) =>
        result.Status == CallStatus.Replied && Record(result.Reply) == _round.Members;

    /// <returns>The sender's <see cref="Roster.Digest"/>.</returns>
    private ulong Record(ReadOnlyMemory<byte> report)
    {
        StoredGroups heard = JsonSerializer.Deserialize(report.Span, CensusJson.Default.StoredGroups)!;
        roster.Record.Apply(new RecordEvent.HeardGroups(heard.Groups));
        return heard.Members;
    }
}

/// <param name="Members">The sender's <see cref="Roster.Digest"/>.</param>
internal sealed record StoredGroups(ulong Members, uint[] Groups);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(StoredGroups))]
internal sealed partial class CensusJson : JsonSerializerContext;
