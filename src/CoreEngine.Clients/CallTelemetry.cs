using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using CoreEngine.Clients.Wire;

namespace CoreEngine.Clients;

/// <summary>The counter and the spans of one side's calls, and its gauge of connections. Thread-safe.</summary>
internal sealed class CallTelemetry : IDisposable
{
    private static readonly ActivitySource Source = new(Engine.ActivitySourceName);

    private readonly Meter _meter;
    private readonly Counter<long> _calls;
    private readonly KeyValuePair<string, object?> _replica;

    /// <param name="replica">An ID, or "none" on a client.</param>
    internal CallTelemetry(string replica, Func<long> connections)
    {
        _replica = new("replica.id", replica);
        _meter = new Meter(Engine.MeterName, null, [new("replica", replica), new("service", "clients")]);
        _calls = _meter.CreateCounter<long>("coreengine.clients.calls", null, "Calls of clients, by their result.");
        _ = _meter.CreateObservableGauge(
            "coreengine.clients.connections",
            () => new Measurement<long>(connections(), _replica),
            null,
            "On a replica, its clients. On a client, whether a replica takes its calls.");
    }

    public void Dispose() => _meter.Dispose();

    /// <summary>A client's call joins a trace that has begun, and starts none. Idle polls would fill the traces.
    /// </summary>
    internal static Activity? StartCalling(Call call)
    {
        Activity? span = Activity.Current is null ? null : Source.StartActivity("coreengine.call", ActivityKind.Client);
        call.Trace = span is { Recorded: true, IdFormat: ActivityIdFormat.W3C, Id: { } id } ? id : "";
        return Describe(span, call);
    }

    internal static Activity? StartServing(Call call) =>
        ActivityContext.TryParse(call.Trace, null, true, out var parent)
        ? Describe(Source.StartActivity("coreengine.serve", ActivityKind.Server, parent), call)
        : null;

    /// <param name="service">One that this side has, so that a caller cannot invent labels.</param>
    /// <param name="reply">Null if there was none.</param>
    internal void Count(string service, string method, Reply? reply, Activity? span)
    {
        if (_calls.Enabled || span is not null)
        {
            string result = ResultOf(reply);
            _ = span?.SetTag("coreengine.result", result)
                .SetStatus(result is "answered" ? ActivityStatusCode.Unset : ActivityStatusCode.Error);
            _calls.Add(1, _replica, new("name", service), new("method", method), new("result", result));
        }
    }

    private static Activity? Describe(Activity? span, Call call) =>
        span?.SetTag("coreengine.service", call.Service).SetTag("coreengine.method", call.Method);

    private static string ResultOf(Reply? reply) => reply switch
    {
        null => "unanswered",
        { HasDeclined: true } => "declined",
        { Failure: not null } => "failed",
        { Command.Outcome: CommandReply.Types.Outcome.Unknown } => "unknown",
        { Command.Outcome: CommandReply.Types.Outcome.Refused } or { Query.IsGranted: false } => "refused",
        _ => "answered",
    };
}
