using System.Net;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Clients;

/// <summary>The log events of clients, and of the replicas that serve them.</summary>
internal static partial class ClientLog
{
    internal const string Category = "CoreEngine.Clients";

    [LoggerMessage(5050, LogLevel.Information, "Listening for clients at {Address}.")]
    internal static partial void ClientPortOpened(this ILogger logger, EndPoint address);

    [LoggerMessage(5051, LogLevel.Information, "This instance is a client. Leader services, outboxes and backups run "
        + "only on the replicas.")]
    internal static partial void RunsAsClient(this ILogger logger);

    [LoggerMessage(5052, LogLevel.Information, "This client now uses replica {Replica} at {Address}.")]
    internal static partial void ClientMoved(this ILogger logger, uint replica, string address);

    [LoggerMessage(5053, LogLevel.Warning, "No replica serves this client fully: {Cause}")]
    internal static partial void ClientUnserved(this ILogger logger, string cause);

    [LoggerMessage(EventId = 5054, Message = "The client's certificate: {Text}")]
    internal static partial void ClientCertificate(this ILogger logger, LogLevel level, string text);
}
