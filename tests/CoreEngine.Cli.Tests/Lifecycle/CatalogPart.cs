using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Stores numbers in named documents with the default copies: as a write, an import or a deletion.</summary>
internal static class CatalogPart
{
    private const string Name = "catalog";

    internal static async Task<bool> WriteAsync(DocumentCatalog catalog, int number, CancellationToken token)
    {
        Document document = await catalog.OpenAsync(IsDeletion(number) ? $"{Name}/{number}" : Name, token);
        var client = new LocalDocument(Name);
        _ = client.Commit(new DocumentChange().Add(client.Set("numbers"), $"{number}")).EnsureSuccess();
        DocumentReceipt receipt = await (
            IsDeletion(number) ? catalog.DeleteAsync(document.Name, cancellationToken: token)
            : number % 3 == 1 ? document.ImportAsync(client.ExportPending(), cancellationToken: token)
            : document.Set("numbers").AddAsync($"{number}", cancellationToken: token));
        return receipt.Outcome is Outcome.Acknowledged or Outcome.Committed;
    }

    internal static async Task<IEnumerable<int>> ReadAsync(
        DocumentCatalog catalog, int[] numbers, CancellationToken token)
    {
        Document document = await catalog.OpenAsync(Name, token);
        List<int> found = [.. (await document.Set("numbers").ReadAsync(default, token)).Value!.Select(int.Parse)];
        foreach (int number in numbers.Where(IsDeletion))
        {
            found.AddRange(await catalog.IsDeletedAsync($"{Name}/{number}", token) ? [number] : []);
        }

        return found;
    }

    private static bool IsDeletion(int number) => number % 3 == 0;
}
