using System;
using CoreEngine.Lifecycle;

namespace CoreEngine.Members.Autopilot;

/// <summary>What an engine with a <see cref="ClusterLayout"/> does before the application may open its groups.
/// </summary>
internal enum StartStep
{
    /// <summary>It has its groups, already waits to be added, or has nothing to join.</summary>
    Open,

    /// <summary>It may yet learn of a cluster.</summary>
    Listen,

    /// <summary>It knows of none, and helps to form one.</summary>
    Form,

    /// <summary>It stores that a cluster exists, and starts again in order to be added.</summary>
    Join,
}

/// <summary>Decides the next <see cref="StartStep"/> from what has been observed. It neither waits nor writes.
/// </summary>
internal static class StartPlan
{
    /// <param name="wait">How long an empty replica listens.</param>
    internal static StartStep Next(IEngineHost host, TimeSpan wait)
    {
        bool isLeftOver = host.Roster.WasRestored && host.Options.Replica > host.Options.Layout!.Replicas;
        if (host.Options.Join || host.Roster.HasGroups || isLeftOver)
        {
            return StartStep.Open;
        }

        // The members may have begun to add it since, and then no longer say that it is excluded.
        if (host.Roster.Record.Current.HasHeardCluster)
        {
            return StartStep.Join;
        }

        IntentExchange intents = host.Loop.Service<IntentExchange>();
        if (intents.MustListen(wait))
        {
            return StartStep.Listen;
        }

        return intents.IsExcluded ? StartStep.Join : StartStep.Form;
    }
}
