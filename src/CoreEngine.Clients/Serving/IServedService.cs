using System.Collections.Generic;
using System.Collections.ObjectModel;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Generated;

namespace CoreEngine.Clients.Serving;

/// <summary>Runs the clients' calls of one service as the replica's own.</summary>
internal interface IServedService
{
    Group Group { get; }

    IReadOnlyDictionary<string, INamedMethod> Methods => ReadOnlyDictionary<string, INamedMethod>.Empty;

    /// <summary>An exception goes to the client.</summary>
    /// <param name="token">Ends a wait for a change. A write always runs to its end.</param>
    /// <returns>Null if this service has no such call.</returns>
    Task<Reply?> ServeAsync(Call call, CallBudget budget, CancellationToken token);
}
