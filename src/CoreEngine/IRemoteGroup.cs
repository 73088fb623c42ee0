using CoreEngine.Model;

namespace CoreEngine;

/// <summary>An <see cref="IGroup{TMachine}"/> whose calls run in another process.</summary>
internal interface IRemoteGroup
{
    ClusterId Cluster { get; }

    /// <summary>The group's ID and history, as its replica last reported them. Null before the first report.</summary>
    (uint Id, ulong History)? Identity { get; }
}
