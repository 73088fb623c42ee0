using System;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;

namespace CoreEngine.Recovery;

/// <summary>A consensus protocol, as stored in a group's descriptor.</summary>
internal enum ProtocolKind : byte
{
    Raft = 0,
    HotStuff = 1,
}

/// <summary>The protocol-specific parts of a group.</summary>
/// <param name="CreateDriver">Called once, when the group's stages exist.</param>
internal sealed record ProtocolInstance(
    IProtocolCore Core, Frontiers Frontiers, Func<GroupRuntime, IGroupDriver> CreateDriver)
{
    /// <summary>The recovered commit index covers all that this replica had applied.</summary>
    internal bool WasStoppedCleanly { get; init; }
}

/// <summary>Creates a protocol's core and driver when a group opens.</summary>
internal interface IProtocolFactory
{
    ProtocolKind Kind { get; }

    ProtocolTraits Traits { get; }

    /// <exception cref="ArgumentException">A setting is invalid with this protocol.</exception>
    void Validate(EngineOptions engine, GroupOptions group);

    /// <summary>The contract of a group with these options.</summary>
    Contract ContractOf(GroupOptions options);

    /// <summary>Adds the protocol's permanent settings to a group's descriptor.</summary>
    GroupDescriptor Describe(GroupOptions options, GroupDescriptor descriptor) => descriptor;

    /// <summary>Continues from what recovery found, once the group's first records are staged.</summary>
    /// <exception cref="EngineOpenException">The recovered state does not fit the options.</exception>
    ProtocolInstance Open(
        EngineLoop loop,
        RecoveredGroup recovered,
        GroupOptions options,
        GroupMembership membership,
        GroupDescriptor descriptor);
}
