using System;
using CoreEngine.Model;

namespace CoreEngine.Recipes.Sharding;

/// <summary>What became of one command or query. The values are sent between replicas.</summary>
internal enum GroupOutcome : byte
{
    /// <summary>No reply arrived. A command may or may not take effect.</summary>
    Unknown = 0,

    /// <summary>The state machine ran it, and the payload is its reply.</summary>
    Applied = 1,

    /// <summary>The group does not own one of the keys. Nothing changed.</summary>
    WrongOwner = 2,

    /// <summary>The group could not be reached or the engine refused. This attempt has no effect.</summary>
    Refused = 3,
}

/// <summary>The result of one attempt at one group.</summary>
internal readonly record struct GroupReply(GroupOutcome Outcome, ReadOnlyMemory<byte> Payload = default)
{
    /// <summary>The command's log entry, or the last entry that the query saw.</summary>
    internal LineCoordinate Coordinate { get; init; }

    /// <summary>The timestamp of the command's log entry; 0 for a query.</summary>
    internal ulong Stamp { get; init; }

    /// <summary>The group's leader, as far as the answering replica knows; or 0.</summary>
    internal uint Leader { get; init; }

    /// <summary>The engine's reason, from the map's group if there was no route; or <c>default</c>.</summary>
    internal Refusal Refusal { get; init; }
}
