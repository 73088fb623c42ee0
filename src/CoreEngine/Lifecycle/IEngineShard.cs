using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Rpc;

namespace CoreEngine.Lifecycle;

/// <summary>One shard of an <see cref="IEngineHost"/>. Any thread.</summary>
internal interface IEngineShard
{
    int Number { get; }

    EngineLoop Loop { get; }

    /// <summary>Null except in the first shard, which carries all calls between replicas.</summary>
    CallService? Rpc { get; }

    /// <summary>Opens a separate ring that reads the shard's directory.</summary>
    Func<IIoRing> OpenReader { get; }

    /// <summary>The application's open groups.</summary>
    IEnumerable<Group> Groups { get; }

    /// <summary>All open groups, with the control group and the logs of documents.</summary>
    IEnumerable<GroupRuntime> ObservedGroups { get; }

    Task<UnopenedGroup[]> ListUnopenedAsync(CancellationToken token);

    /// <summary>Closes the log of an open document.</summary>
    Task CloseDocumentAsync(uint id);
}
