using System.Threading.Tasks;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>Turns operands into calls on a document. Objects share a name so that the calls interact.</summary>
internal static class DocumentCalls
{
    private const string Name = "a";

    internal static Task ChangeAsync(Document document, Operand kind, Operand variant, Operand value)
    {
        DocumentMap map = MapOf(document, variant);
        string text = new('x', value.Length);
        var change = new DocumentChange();
        _ = (kind.Code % 13) switch
        {
            0 => change.Add(CounterOf(map, variant), value.Signed),
            1 => change.AddWithin(CounterOf(map, variant), value.Signed),
            2 => change.Add(document.BoundedCounter(Name), value.Signed),
            3 => change.Grant(document.BoundedCounter(Name), variant.Signed32, value.Signed),
            4 => change.Add(SetOf(map, variant), text),
            5 => change.Remove(SetOf(map, variant), text),
            6 => change.Set(RegisterOf(map, variant), text),
            7 => change.Set(map.Fields(Name), text, text),
            8 => change.Set(map.Flag(text), variant.Bit(0)),
            9 => change.Add(map.GrowingSet(Name), text),
            10 => change.Remove(map, Name),
            11 => change.Reset(CounterOf(map, variant)),
            _ => change.Remove(document, Name),
        };
        return document.CommitAsync(change, copies: kind.Code / 60).AsTask();
    }

    internal static Task ReadAsync(Document document, Operand kind, Operand variant, Operand replicas)
    {
        DocumentMap map = MapOf(document, variant);
        DocumentRead read = kind.Bit(3) ? DocumentRead.Quorum(replicas.Signed32) : DocumentRead.Local;
        return (kind.Code % 8) switch
        {
            0 => CounterOf(map, variant).ReadAsync(read).AsTask(),
            1 => document.BoundedCounter(Name).ReadAsync(read).AsTask(),
            2 => SetOf(map, variant).ReadAsync(read).AsTask(),
            3 => RegisterOf(map, variant).ReadAllAsync(read).AsTask(),
            4 => map.Fields(Name).ReadAsync(read).AsTask(),
            5 => map.KindsAsync(Name, read).AsTask(),
            6 => map.KeysAsync(read).AsTask(),
            _ => document.KeysAsync(read).AsTask(),
        };
    }

    private static DocumentMap MapOf(Document document, Operand variant) =>
        document.Map(Name, variant.Bit(7) ? DocumentMapKind.KeepsKey : DocumentMapKind.KeepsChange);

    private static DocumentCounter CounterOf(DocumentMap map, Operand variant) =>
        map.Counter(Name, variant.Bit(0) ? DocumentCounterKind.UpAndDown : DocumentCounterKind.OnlyUp);

    private static DocumentSet SetOf(DocumentMap map, Operand variant) =>
        map.Set(Name, (DocumentSetKind)((int)DocumentSetKind.RemovedForGood + (variant.Code % 3)));

    private static DocumentRegister RegisterOf(DocumentMap map, Operand variant) =>
        map.Register(Name, (DocumentRegisterKind)((int)DocumentRegisterKind.Latest + (variant.Code % 4)));
}
