using System.Collections.Generic;
using System.Globalization;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Cluster;

/// <summary>What a replica's INFO said at one instant.</summary>
internal sealed record ReplicaView
{
    internal required uint Replica { get; init; }

    internal required string Role { get; init; }

    internal required ulong Term { get; init; }

    internal required uint Leader { get; init; }

    internal required string Mode { get; init; }

    internal required ulong Appended { get; init; }

    internal required ulong Durable { get; init; }

    internal required ulong Applied { get; init; }

    internal required ulong Committed { get; init; }

    internal required string Acknowledgement { get; init; }

    internal required string Backends { get; init; }

    internal required ulong StateIndex { get; init; }

    internal required string StateDigest { get; init; }

    internal required string Fault { get; init; }

    internal bool IsLeader => Role == "leader";

    /// <summary>Parses the reply; null if it is not from a CoreEngine server.</summary>
    internal static ReplicaView? Parse(uint replica, string info)
    {
        Dictionary<string, string> fields = RespReply.FieldsOf(info);
        if (!fields.TryGetValue("role", out string? role) || !fields.TryGetValue("state_digest", out string? digest))
        {
            return null;
        }

        ulong Number(string name) => ulong.Parse(fields[name], NumberStyles.None, CultureInfo.InvariantCulture);
        return new ReplicaView
        {
            Replica = replica,
            Role = role,
            Term = Number("term"),
            Leader = (uint)Number("leader"),
            Mode = fields["mode"],
            Appended = Number("appended"),
            Durable = Number("durable"),
            Applied = Number("applied"),
            Committed = Number("committed"),
            Acknowledgement = fields["acknowledgement"],
            Backends = fields["backends"],
            StateIndex = Number("state_index"),
            StateDigest = digest,
            Fault = fields["fault"],
        };
    }
}
