using System.Text.Json.Serialization;
using CoreEngine.Recipes.Outbox;

/// <summary>Records each sale, and sends its invoice to another system.</summary>
sealed class Sales() : OutboxStateMachine<List<string>, Sale, int>([], SalesJson.Default)
{
    public string[] All() => [.. State];

    protected override int Apply(Sale sale, CommandContext context)
    {
        Emit(key: sale.Customer, payload: sale.Id);
        State.Add(sale.Id);
        return State.Count;
    }
}

sealed record Sale(string Id, string Customer);

[JsonSerializable(typeof(Sale))]
[JsonSerializable(typeof(List<string>))]
[JsonSerializable(typeof(int))]
sealed partial class SalesJson : JsonSerializerContext;
