using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using System.Xml;
using System.Xml.Linq;
using CoreEngine.Generated;
using CoreEngine.Hosting.DataProtection;

namespace CoreEngine.Clients.Serving;

/// <summary>The key ring's calls for clients. Their names and JSON differ from those in its log.</summary>
internal sealed class KeyRingMethod(bool isQuery) : INamedMethod
{
    internal const string Elements = nameof(Elements);
    internal const string Change = nameof(Change);

    public bool IsQuery => isQuery;

    public byte[] Shape => [];

    internal static Dictionary<string, INamedMethod> All() =>
        new() { [Elements] = new KeyRingMethod(isQuery: true), [Change] = new KeyRingMethod(isQuery: false) };

    public ValueTask<CommandResult<byte[]>> ProposeAsync(Group group, ReadOnlySpan<byte> arguments, IdempotencyKey key)
    {
        KeyRingChange? change = JsonSerializer.Deserialize(arguments, KeyRingJson.Default.KeyRingChange);
        return change?.Xml is { } xml && Encoding.UTF8.GetByteCount(xml) <= KeyRepository.MaxElementBytes && IsXml(xml)
            ? ProposeAsync(group, change)
            : throw new JsonException("The change has no XML, or too much.");
    }

    public Func<IStateMachine, byte[]> BindQuery(ReadOnlySpan<byte> arguments)
    {
        int? from = JsonSerializer.Deserialize(arguments, KeyRingJson.Default.KeyRingRange)?.From;
        return machine => Write(((KeyRingMachine)machine).Elements, from);
    }

    private static byte[] Write(ImmutableList<string> ring, int? from) => from is { } index
        ? JsonSerializer.SerializeToUtf8Bytes(KeyRingPage.Of(ring, index), KeyRingJson.Default.KeyRingPage)
        : JsonSerializer.SerializeToUtf8Bytes(ring, KeyRingJson.Default.ImmutableListString);

    /// <summary>One element that cannot be parsed would make every instance fail to load the ring.</summary>
    private static bool IsXml(string text)
    {
        try
        {
            _ = XElement.Parse(text);
            return true;
        }
        catch (XmlException)
        {
            return false;
        }
    }

    private static async ValueTask<CommandResult<byte[]>> ProposeAsync(Group group, KeyRingChange change)
    {
        CommandResult<bool> result =
            await group.As<KeyRingMachine>().ChangeAsync(change.Xml, change.IsRemoval).ConfigureAwait(false);
        return new(result.Receipt, result.Status, [], result.Error);
    }
}
