using System;
using System.Text.Json;
using CoreEngine.Clients.Wire;
using CoreEngine.Generated;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Tests.Replicated;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;
using Google.Protobuf;

namespace CoreEngine.Fuzz.Targets;

/// <summary>A batch of a client's calls, as far as a replica decodes it before anything runs. It throws only what
/// becomes a refusal or an argument error.</summary>
internal static class ClientCallsTarget
{
    private static readonly ByteString Arguments = ByteString.CopyFromUtf8("""{"One":"a","Other":"b","Urgency":2}""");

    private static readonly Read Level = Read.Stale(TimeSpan.FromSeconds(1), 3).Within(TimeSpan.FromSeconds(2))
        .OrLocal();

    private static readonly Calls Seed = new()
    {
        Calls_ =
        {
            new Call { Command = new() { Arguments = Arguments, Key = new() { Text = "k", RetentionSeconds = 9 } } },
            new Call { Id = 2, Query = new() { Arguments = Arguments, Freshness = Level.ToMessage(), Token = "t" } },
            new Call { Id = 3, Cache = new() { Key = Bytes.OfText("k"), Value = Bytes.Share(new byte[12]) } },
            new Call { Id = 4, Lock = new() { Command = Bytes.Share(new byte[] { 1, 2, 3 }), Requests = { 1 } } },
        },
    };

    internal static Target Target { get; } = new("client-calls", Decode, [Seed.ToByteArray()]);

    private static bool Decode(ReadOnlySpan<byte> bytes)
    {
        Calls batch;
        try
        {
            batch = Calls.Parser.ParseFrom(bytes);
        }
        catch (InvalidProtocolBufferException)
        {
            return false;
        }

        foreach (Call call in batch.Calls_)
        {
            try
            {
                ConvertOptions(call);
                DecodePayloads(call);
            }
            catch (Exception error) when (error is ArgumentException or JsonException)
            {
                Invariant.Holds(Failure.Of(error).CalculateSize() > 0);
            }
        }

        return true;
    }

    private static void ConvertOptions(Call call)
    {
        if (call.Query?.Freshness?.ToLevel() is { } level)
        {
            Invariant.Holds((level.ToMessage()?.ToLevel() ?? default) == level);
        }

        if (call.Command?.Key?.ToKey() is { } key)
        {
            Invariant.Holds(key.ToMessage().ToKey() == key);
        }

        _ = SessionToken.TryParse(call.Query?.Token, out _);
    }

    private static void DecodePayloads(Call call)
    {
        _ = LockCommand.TryRead((call.Lock ?? new()).Command.Span, out _);
        _ = HybridValue.TryRead((call.Cache ?? new()).Value.Span, out _, out _);
        ByteString text = call.Cache?.Key ?? call.Permit?.Key ?? ByteString.Empty;
        Invariant.Holds(Bytes.OfText(Bytes.ToText(text)) == text);
        if ((call.Command?.Arguments ?? call.Query?.Arguments) is { } arguments)
        {
            _ = ((INamedMethod)Zoo.Methods.Befriend).BindQuery(arguments.Span);
        }
    }
}
