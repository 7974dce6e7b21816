import { readFileSync, writeFileSync } from 'node:fs';
import { killPrograms } from '../../lab/cluster/program.js';
import {
  brokenLines,
  brokenText,
  contractFile,
  formatContract,
  linesOnlyIn,
  parseContract,
} from './contract.js';
import { contractOfProduct } from './product.js';

// Writes contract.txt from the product, unless the product has lost a line that accepted.txt does not list.

const contract = parseContract(readFileSync(contractFile, 'utf8'));
const product = await contractOfProduct();
await killPrograms();

const broken = brokenLines(contract, product);
if (broken.length > 0) {
  process.stderr.write(brokenText(broken));
  process.exit(1);
}
const added = linesOnlyIn(product, contract);
writeFileSync(contractFile, formatContract(product));
process.stdout.write(added.map((line) => `+ ${line}\n`).join('') + `${added.length} lines were added\n`);
process.exit();
