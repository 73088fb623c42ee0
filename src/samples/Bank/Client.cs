/// <summary>Trusts no replica. It has only an address, the members' public keys and the group's identity.</summary>
sealed class Client(HttpClient http, TrustedKeys keys, ClusterId cluster, uint group)
{
    private static readonly ISerializer<Deposit> Commands = Serializers.Json<Deposit>(BankJson.Default);
    private static readonly ISerializer<long> Replies = Serializers.Json<long>(BankJson.Default);

    public async Task<string> DepositAsync(uint replica, int amount)
    {
        var deposit = new Deposit(Guid.NewGuid(), amount);
        using HttpResponseMessage response = await http.PostAsJsonAsync($"/replicas/{replica}/deposits", deposit);
        if (!response.IsSuccessStatusCode)
        {
            return $"no answer, so the deposit may or may not count: {await response.Content.ReadAsStringAsync()}";
        }

        Answer answer = (await response.Content.ReadFromJsonAsync<Answer>())!;
        CommitProof proof = CommitProof.Parse(answer.Proof);
        return proof.TryVerifyTypedReply(
            keys, cluster, group, deposit, Commands, answer.Balance, Replies, out _, out string? error)
            ? $"balance {answer.Balance}, verified"
            : $"balance {answer.Balance}, NOT TRUSTED: {error}";
    }
}
